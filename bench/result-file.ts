/** Reads and writes benchmark result files. A failure throws a `QuorateError` that names the file. */
import fs from 'node:fs';
import { QuorateError } from '../base/errors.ts';
import type { RunResult } from './driver/result.ts';
import { RESULT_FORMAT } from './driver/result.ts';
import type { BenchmarkTargetResult } from './targets/benchmark-target.ts';

export const TARGETS_FORMAT = 'quorate-bars/1';

/** The result of a run of benchmark targets. */
export interface TargetsResult extends Pick<RunResult, 'date' | 'machine' | 'build' | 'command'> {
  readonly format: typeof TARGETS_FORMAT;
  /** The versions of the installed peers and tools, by name. */
  readonly versions: Readonly<Record<string, string | undefined>>;
  readonly repeat: number;
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly coldSeconds?: number | undefined;
  /** How long the run took. Undefined if it was interrupted. */
  readonly minutes?: number | undefined;
  readonly bars: readonly BenchmarkTargetResult[];
  readonly violations: readonly string[];
  /** Later runs of single targets, oldest first. Their results replace those of the same name. */
  readonly updates?: readonly TargetsResult[];
}

export function readResult(file: string): RunResult {
  return readJson(file, RESULT_FORMAT, 'measurements') as RunResult;
}

export function readTargetsResult(file: string): TargetsResult {
  return readJson(file, TARGETS_FORMAT, 'bars') as TargetsResult;
}

function readJson(file: string, format: string, list: string): unknown {
  const text = readText(file);
  let value: Record<string, unknown> | null;
  try {
    value = JSON.parse(text) as Record<string, unknown> | null;
  } catch {
    throw new QuorateError('config', `${file} is not JSON`);
  }
  const found = value?.['format'];
  if (typeof found === 'string' && found !== format && kindOf(found) === kindOf(format)) {
    throw new QuorateError(
      'config',
      `${file} has the format ${found}, but this version reads only ${format}: run the benchmark again`,
    );
  }
  if (value?.['format'] !== format || !Array.isArray(value[list])) {
    throw new QuorateError('config', `${file} is not a result of quorate bench (${format})`);
  }
  return value;
}

/** Returns the name of a format without its version. */
function kindOf(format: string): string {
  return format.replace(/\/\d+$/, '');
}

export function readText(file: string): string {
  return attempt(`read ${file}`, () => fs.readFileSync(file, 'utf8'));
}

export function writeResult(file: string, result: RunResult | TargetsResult): void {
  writeText(file, `${JSON.stringify(result, undefined, 1)}\n`);
}

export function writeText(file: string, text: string): void {
  attempt(`write ${file}`, () => fs.writeFileSync(file, text));
}

export function makeDirectory(dir: string): void {
  attempt(`create directory ${dir}`, () => fs.mkdirSync(dir, { recursive: true }));
}

function attempt<T>(what: string, action: () => T): T {
  try {
    return action();
  } catch (cause) {
    const reason = (cause as NodeJS.ErrnoException).code ?? String(cause);
    throw new QuorateError('config', `cannot ${what}: ${reason}`);
  }
}
