import dev.langchain4j.agent.tool.P;
import dev.langchain4j.agent.tool.Tool;
import dev.langchain4j.model.openai.OpenAiChatModel;
import dev.langchain4j.service.AiServices;
import java.io.File;

/** An agent on LangChain4j that can delete files. */
public class Agent {
  public interface Assistant {
    String chat(String message);
  }

  @Tool(name = "delete_file")
  public boolean deleteFile(@P("the file") String path) {
    return new File(path).delete();
  }

  public static void main(String[] args) {
    var model = OpenAiChatModel.builder().apiKey(System.getenv("OPENAI_API_KEY")).modelName("gpt-5-mini").build();
    System.out.println(AiServices.builder(Assistant.class).chatModel(model).tools(new Agent()).build().chat("hello"));
  }
}
