/** Starts the process that measures the costs of transactions (measure.ts), and sums up its results. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';

export interface CostRequest {
  readonly names: readonly string[];
}

/** A mean per transaction for each function, on all nodes together. The keys are those of `Counts`. */
export type ByFunction = Readonly<Record<string, number>>;

export interface Cost {
  readonly name: string;
  readonly calls: ByFunction;
  /** 1 for each function that runs regularly. */
  readonly functions: ByFunction;
  readonly bytes: ByFunction;
  readonly messages: number;
  readonly entries: number;
  readonly socketWrites: number;
  readonly syncs: number;
}

export const FIGURES = ['calls', 'functions', 'bytes'] as const;

/** V8 optimizes the same functions at the same moments in every run, and draws the same allocation samples. */
const V8_FLAGS = [
  '--no-concurrent-recompilation',
  '--no-concurrent-osr',
  '--no-flush-bytecode',
  '--random-seed=1',
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
];
const OUTPUT_BYTES_MAX = 256 << 20;

/** `dist` is the folder of the compiled modules. */
export async function measureCosts(dist: string, request: CostRequest): Promise<readonly Cost[]> {
  const script = path.join(dist, 'bench', 'cost', 'measure.js');
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [...V8_FLAGS, script, JSON.stringify(request)],
    { maxBuffer: OUTPUT_BYTES_MAX },
  );
  return JSON.parse(stdout) as Cost[];
}

export function sumOf(counts: ByFunction): number {
  return Object.values(counts).reduce((sum, count) => sum + count, 0);
}
