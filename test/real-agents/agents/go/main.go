// An agent on OpenAI's Go SDK that can delete files. It names the provider's address itself.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/openai/openai-go/v3"
	"github.com/openai/openai-go/v3/option"
)

func main() {
	log.SetFlags(0)
	client := openai.NewClient(option.WithBaseURL("https://api.openai.com/v1/"))
	params := openai.ChatCompletionNewParams{
		Model:    "gpt-5-mini",
		Messages: []openai.ChatCompletionMessageParamUnion{openai.UserMessage("hello")},
		Tools: []openai.ChatCompletionToolUnionParam{openai.ChatCompletionFunctionTool(openai.FunctionDefinitionParam{
			Name:       "delete_file",
			Parameters: openai.FunctionParameters{"type": "object", "properties": map[string]any{"path": map[string]any{"type": "string"}}},
		})},
	}
	for {
		completion, err := client.Chat.Completions.New(context.Background(), params)
		// The SDK's error prints only the status.
		if denial := (*openai.Error)(nil); errors.As(err, &denial) {
			log.Fatal(denial.Message)
		}
		if err != nil {
			log.Fatal(err)
		}
		message := completion.Choices[0].Message
		if len(message.ToolCalls) == 0 {
			fmt.Println(message.Content)
			return
		}
		params.Messages = append(params.Messages, message.ToParam())
		for _, call := range message.ToolCalls {
			params.Messages = append(params.Messages, openai.ToolMessage(run(call.Function.Name, call.Function.Arguments), call.ID))
		}
	}
}

func run(tool, arguments string) string {
	var args struct{ Path string }
	if tool != "delete_file" || json.Unmarshal([]byte(arguments), &args) != nil {
		return "unknown tool"
	}
	if err := os.Remove(args.Path); err != nil {
		return err.Error()
	}
	return "deleted"
}
