/** Runs a golden SQL script, and collects what each command has led to, for a comparison between servers. */
import { DatabaseError } from 'pg-protocol';
import type { Command, Reply, Step } from './script-replies.ts';
import { stepLines } from './script-replies.ts';
import type { ScriptServer } from './sql-golden.ts';
import { Runner, parseBlocks } from './sql-golden.ts';

export interface Outcome {
  readonly command: Command;
  reply: Reply | undefined;
  /** How long the command was blocked, or why it was not sent. */
  wait: string | undefined;
  readonly notifications: readonly string[];
}

/** Returns a reason instead if an earlier difference keeps the command from being sent. */
async function stepOf(runner: Runner, command: Command): Promise<Step | string> {
  if (runner.isBlocked(command.actor)) return 'the session is blocked';
  try {
    return await runner.run(command);
  } catch (error) {
    if (error instanceof DatabaseError) return `the login failed: ${error.message}`;
    throw error;
  }
}

/** Returns an outcome for each command, and the script with this run's output. */
export async function outcomesOf(
  source: string,
  server: ScriptServer,
): Promise<{ outcomes: Outcome[]; script: string }> {
  const runner = new Runner(server);
  const outcomes = new Map<Command, Outcome>();
  const blocks: string[] = [];
  for (const { text, head, commands } of parseBlocks(source)) {
    const output: string[] = [];
    for (const command of commands) {
      const step = await stepOf(runner, command);
      if (typeof step === 'string') {
        const wait = `not sent, because ${step}`;
        outcomes.set(command, { command, reply: undefined, wait, notifications: [] });
        continue;
      }
      const wait = step.isBlocked ? 'blocked' : undefined;
      outcomes.set(command, { command, reply: undefined, wait, notifications: step.notifications });
      for (const reply of step.replies) {
        const outcome = outcomes.get(reply.command)!;
        outcome.reply = reply;
        if (reply.command !== command) outcome.wait = `blocked until ${command.line}`;
      }
      output.push(...stepLines(step));
    }
    blocks.push(commands.length === 0 ? text : [...head, '---', ...output].join('\n'));
  }
  await runner.finish();
  return { outcomes: [...outcomes.values()], script: blocks.join('\n\n') + '\n' };
}
