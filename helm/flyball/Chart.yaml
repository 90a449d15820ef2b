apiVersion: v2
name: flyball
description: 'The governor for AI agents: rate limits, budgets and backpressure for their LLM and tool calls'
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: '>=1.32.0-0'
