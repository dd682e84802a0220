/**
 * Repeats a golden SQL script with shrunk thresholds, and compares each command's output with that of a usual run. Only
 * plans, the order of unordered rows, and further serialization conflicts may differ.
 */
import { AssertionError } from 'node:assert';
import { isDeepStrictEqual } from 'node:util';
import { localHost } from './script-host.ts';
import type { ScriptHost } from './script-host.ts';
import type { Command, Reply, ScriptResult, Step } from './script-replies.ts';
import { stepLines } from './script-replies.ts';
import { Runner, parseBlocks, serverOf } from './sql-golden.ts';

export interface RecordedStep {
  readonly step: Step;
  /** The number of statements that are blocked after the step. */
  readonly blockedCount: number;
}

const CHECK_CATALOG = 'check:> SELECT * FROM quorate_check_catalog()';
/** Shrunk thresholds multiply the round trips, so a statement gets this many times the host's usual time. */
const RUNS_MAX = 10_000;

/** Runs the script on the in-memory store. Other tests compare this run with the script's expected output. */
export async function recordScript(source: string): Promise<RecordedStep[]> {
  const server = serverOf(localHost({}));
  let blockedCount = 0;
  const runner = new Runner({
    ...server,
    run: async (pending, text) => {
      await server.run(pending, text);
      blockedCount = pending();
    },
  });
  const recorded: RecordedStep[] = [];
  for (const { commands } of [...parseBlocks(source), ...parseBlocks(CHECK_CATALOG)]) {
    for (const command of commands)
      recorded.push({ step: await runner.run(command), blockedCount });
  }
  await runner.finish();
  return recorded;
}

/** Throws at the first difference. */
export async function repeatScript(
  recorded: readonly RecordedStep[],
  host: ScriptHost,
): Promise<void> {
  const server = serverOf(host);
  let blockedCount = 0;
  const runner = new Runner({
    ...server,
    run: async (pending, text) => {
      for (let i = 0; i < RUNS_MAX && (i === 0 || pending() > blockedCount); i++)
        await server.run(pending, text);
    },
  });
  const actors = new Set<string>();
  for (const each of recorded) {
    const { command } = each.step;
    ({ blockedCount } = each);
    actors.add(command.actor);
    const step = await runner.run(command);
    // Coarser read sets and fewer retries cause more conflicts. The rest of the script would then see other data.
    if (actors.size > 1 && conflictCount(step) > conflictCount(each.step)) break;
    const [actual, expected] = [comparedLines(step), comparedLines(each.step)];
    if (!isDeepStrictEqual(actual, expected))
      throw new AssertionError({ message: `wrong output of ${command.line}`, actual, expected });
  }
  await runner.finish();
}

function conflictCount({ replies }: Step): number {
  return replies.filter(({ error }) => error?.sqlState === '40001').length;
}

function comparedLines(step: Step): string[] {
  const replies = step.replies.map((reply): Reply => ({
    ...reply,
    // A retry reports that it has undone a setting, and then sets it again.
    parameters: [...new Map(reply.parameters)],
    results: reply.results.map((each) => comparedResult(reply.command, each)),
  }));
  return stepLines({ ...step, replies });
}

function comparedResult({ text }: Command, result: ScriptResult): ScriptResult {
  if (result.tag === 'EXPLAIN') return { ...result, rows: [] };
  const isUnordered = /\b(from|returning)\b/i.test(text) && !/\b(order by|fetch)\b/i.test(text);
  if (!isUnordered) return result;
  return {
    ...result,
    rows: result.rows
      .map((row) => JSON.stringify(row))
      .sort()
      .map((row) => [row]),
  };
}
