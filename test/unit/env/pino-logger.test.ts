/** Tests the node's log file, including when it cannot be written. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Counters } from '../../../base/counters.ts';
import { pinoLogger } from '../../../base/env/node/pino-logger.ts';
import { LACKS } from '../../support/systems.ts';

let dir = '';

beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-log-'));
  vi.spyOn(fs, 'openSync');
});
afterEach(() => {
  // A logger never closes its file, and Windows cannot remove the directory before that.
  const { calls, results } = vi.mocked(fs.openSync).mock;
  for (const [i, { type, value }] of results.entries())
    if (type === 'return' && calls[i]?.[1] === 'a') fs.closeSync(value);
  fs.rmSync(dir, { recursive: true });
});

function linesOf(file: string): Record<string, unknown>[] {
  const lines = fs.readFileSync(file, 'utf8').trimEnd().split('\n');
  return lines.map((line) => JSON.parse(line) as Record<string, unknown>);
}

it('writes each line immediately, appending to the log of earlier runs', () => {
  const file = path.join(dir, 'log');
  pinoLogger(file, { node: 1 }, new Counters()).info({ term: 2 }, 'raft: became leader');
  pinoLogger(file, { node: 1 }, new Counters()).child({ rangeId: 3 }).warn({}, 'again');
  expect(linesOf(file)).toMatchObject([
    { level: 30, node: 1, term: 2, msg: 'raft: became leader' },
    { level: 40, node: 1, rangeId: 3, msg: 'again' },
  ]);
});

it('drops and counts lines that cannot be written, and reports the count once it can write', () => {
  const file = path.join(dir, 'later', 'log');
  const counters = new Counters();
  const log = pinoLogger(file, { node: 1 }, counters);
  log.info({}, 'one');
  log.error({}, 'two');
  expect(counters.logLinesDropped).toBe(2);
  fs.mkdirSync(path.dirname(file));
  log.info({}, 'three');
  log.info({}, 'four');
  expect(linesOf(file)).toMatchObject([
    { level: 40, node: 1, count: 2 },
    { msg: 'three' },
    { msg: 'four' },
  ]);
  expect(counters.logLinesDropped).toBe(2);
});

it.skipIf(LACKS.fullDevice)('does not throw when the disk is full', () => {
  const file = path.join(dir, 'log');
  fs.symlinkSync('/dev/full', file);
  const counters = new Counters();
  pinoLogger(file, {}, counters).error({}, 'lost');
  expect(counters.logLinesDropped).toBe(1);
});
