/** Runs the `quorate` command line in the test's own process. */
import process from 'node:process';
import { vi } from 'vitest';
import { QuorateError } from '../../base/errors.ts';
import { parseCommandLine } from '../../src/bin/cli/command-line.ts';
import { BENCH_SCRIPT, NPM_RUN } from '../../src/bin/cli/project-benchmarks.ts';
import { parseFlags } from '../../src/app/flags/flag-parser.ts';
import type { StartFlags } from '../../src/bin/cli/server-commands.ts';
import { START_FLAGS } from '../../src/bin/cli/server-commands.ts';

/** Returns the exit code. Rejects with the error that the program would print. */
export async function runCommandLine(...args: readonly string[]): Promise<number> {
  return parseCommandLine(args).run();
}

/** Runs `npm run bench` in the same way. */
export async function runBenchScript(...args: readonly string[]): Promise<number> {
  return parseCommandLine([BENCH_SCRIPT, ...args], NPM_RUN).run();
}

export interface Printed {
  code: number;
  stdout: string;
  stderr: string;
}

/** Runs a command and captures what the program would print, including its final error. */
export async function quorate(...args: readonly string[]): Promise<Printed> {
  const printed = { code: 1, stdout: '', stderr: '' };
  const spies = (['stdout', 'stderr'] as const).map((name) =>
    vi.spyOn(process[name], 'write').mockImplementation((text) => {
      printed[name] += String(text);
      return true;
    }),
  );
  try {
    printed.code = await runCommandLine(...args);
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    printed.stderr += `quorate: ${error.message}\n`;
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
  return printed;
}

export function startFlags(args: readonly string[]): StartFlags {
  return parseFlags('quorate start', START_FLAGS, args);
}
