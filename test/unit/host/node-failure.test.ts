/** Tests how the supervisor determines why a node has exited. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, expect, it } from 'vitest';
import {
  failureOf,
  hasFreeSpaceAgain,
  lastErrorOf,
  outputStartOf,
} from '../../../src/app/host/process/node-failure.ts';

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-failure-'));
afterAll(() => fs.rmSync(dir, { recursive: true }));

const write = (name: string, text: string): void => fs.appendFileSync(path.join(dir, name), text);

it('ignores the output of earlier processes', () => {
  write('stderr', 'quorate: the raft log is corrupt\n');
  const start = outputStartOf(dir);
  expect(failureOf(dir, lastErrorOf(dir, start))).toEqual({ cause: 'no error was reported' });
  write('stderr', 'quorate: port 1 is taken\n');
  expect(failureOf(dir, lastErrorOf(dir, start))).toEqual({ cause: 'port 1 is taken' });
});

it('finds a full disk in the log when nothing was printed', () => {
  const start = outputStartOf(dir);
  const error = 'node 2 cannot continue: IO error: 000019.ldb: No space left on device';
  write('log', `${JSON.stringify({ msg: 'node: cannot go on', error })}\n{"level":30,"ti`);
  const failure = failureOf(dir, lastErrorOf(dir, start));
  expect(failure.cause).toBe(error);
  expect(failure.neededBytes).toBeGreaterThan(0);
  expect(hasFreeSpaceAgain(dir, { cause: error, neededBytes: Number.MAX_SAFE_INTEGER })).toBe(
    false,
  );
  expect(hasFreeSpaceAgain(dir, { cause: error, neededBytes: 1 })).toBe(true);
});
