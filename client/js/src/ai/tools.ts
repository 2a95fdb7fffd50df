// The tools of a conversation: functions of the app that the model may ask to run.

import { callApp } from '../api';
import { invalid } from '../errors';
import type { Members } from '../objects';

export interface Tools {
  list?: { name: string; description?: string; parameters?: unknown; fn: (input: unknown) => unknown }[];
  autoExecute?: boolean;
  maxStep?: number;
  onToolEvent?: (event: Members) => void;
}

export interface ToolCall {
  id: string;
  type: string;
  function: { name: string; arguments: string };
}

/** A message of the model. */
export interface Message {
  role: string;
  content: string;
  reasoning_content?: string;
  tool_calls?: ToolCall[];
}

const STEPS_MAX = 10;

/**
 * Asks the model, runs the tools that it calls, and asks again, until it answers without one.
 * `ask` sends a request, and resolves to the model's message.
 */
export function converse(input: Members, tools: Tools | undefined, ask: (body: Members) => Promise<Message | undefined>): Promise<void> {
  const { list = [], autoExecute = true, maxStep = STEPS_MAX, onToolEvent } = tools ?? {};
  const offered = list.map(({ name, description, parameters }) => ({ type: 'function', function: { name, description, parameters } }));
  const run = (toolCall: ToolCall) => {
    const { name, arguments: text } = toolCall.function;
    const tool = list.find((one) => one.name === name);
    if (!tool) throw invalid(`the model called the tool \`${name}\`, which is not in tools.list`);
    callApp(onToolEvent, { type: 'tool-call', toolCall });
    return Promise.resolve(tool.fn(JSON.parse(text || '{}'))).then((result) => {
      callApp(onToolEvent, { type: 'tool-result', toolCall, result });
      return { role: 'tool', tool_call_id: toolCall.id, content: typeof result === 'string' ? result : JSON.stringify(result ?? null) };
    });
  };
  const step = (messages: unknown, count: number): Promise<void> =>
    ask({ ...input, messages, ...(list.length > 0 && { tools: offered }) }).then((message) => {
      const calls = message?.tool_calls ?? [];
      if (calls.length === 0 || list.length === 0 || !autoExecute || count >= maxStep) return;
      return Promise.all(calls.map(run)).then((results) => step((messages as unknown[]).concat(message, results), count + 1));
    });
  return step(input.messages, 1);
}
