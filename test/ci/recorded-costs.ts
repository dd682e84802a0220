/**
 * The CPU seconds that each test file takes, at the reduced size of `.ci/run` and at full size. They only balance the
 * samples and the parts, so they may be rough. `file-costs.ts` measures them.
 */
import fs from 'node:fs';
import path from 'node:path';
import { ROOT } from '../support/project-root.ts';

export type Size = 'reduced' | 'full';

/** The estimate for a file that has not been measured. */
const UNKNOWN_SECONDS = 5;

const recordOf = (size: Size): string => path.join(ROOT, `test/ci/seconds-${size}.txt`);

function readCosts(size: Size): Map<string, number> {
  const lines = fs.readFileSync(recordOf(size), 'utf8').matchAll(/^(\S+) ([\d.]+)$/gm);
  return new Map([...lines].map(([, file = '', seconds]) => [file, Number(seconds)]));
}

export function recordedCosts(size: Size): (file: string) => number {
  const costs = readCosts(size);
  return (file) => costs.get(file) ?? UNKNOWN_SECONDS;
}

export function recordCosts(size: Size, measured: ReadonlyMap<string, number>): void {
  const lines = [...new Map([...readCosts(size), ...measured])]
    .filter(([file]) => fs.existsSync(path.join(ROOT, file)))
    .map(([file, seconds]) => `${file} ${Math.max(0.1, seconds).toFixed(1)}\n`);
  fs.writeFileSync(recordOf(size), lines.sort().join(''));
}
