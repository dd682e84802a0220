/** Tests the commands' errors for bad input, and that a report page can be regenerated from its JSON. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { renderReport } from '../../../../bench/pipeline/report.ts';
import { readResult } from '../../../../bench/result-file.ts';
import { measurementOf, runOf } from './fixture.ts';
import { runCommandLine } from '../../../support/command-line.ts';

let dir = '';
beforeAll(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-report-'));
});
afterAll(() => fs.rmSync(dir, { recursive: true, force: true }));

describe('quorate bench pipeline', () => {
  it.each([
    [['--seconds', '0'], '--seconds takes a whole number from 1 to 3600, not "0"'],
    [['--repeat', 'x'], '--repeat takes a whole number'],
    [['--only', 'raft-batch,disk'], 'unknown name "disk" in --only; the names are clients,'],
    [['--real', 'some'], '--real takes check, all or none'],
    [['--init', 'a.sql'], '--init needs --script'],
    [['--slow'], "unknown option '--slow'"],
  ])('refuses %j', async (args, message) => {
    await expect(runCommandLine('bench', 'pipeline', ...args)).rejects.toThrow(message);
  });
});

describe('quorate bench pipeline --script', () => {
  async function run(script: string, init: string): Promise<number> {
    const files = Object.entries({ script, init }).flatMap(([name, text]) => {
      fs.writeFileSync(path.join(dir, name), text);
      return [`--${name}`, path.join(dir, name)];
    });
    const flags = ['--quick', '--real', 'none', '--rtt', '20', '--out', dir];
    return runCommandLine('bench', 'pipeline', ...flags, ...files);
  }

  it('simulates the script under the given latency', async () => {
    const script =
      "-- a user's comment\n\\set n random(1, 9 * :scale)\nUPDATE t SET n = n + :n WHERE id = :client_id";
    const init =
      'CREATE TABLE t (id int PRIMARY KEY, n int);\nINSERT INTO t SELECT generate_series(0, 63), 0';
    expect(await run(script, init)).toBe(0);
    const [first] = readResult(path.join(dir, 'bench-report.json')).measurements;
    expect(first).toMatchObject({ target: 'simulated', workload: 'script', clients: 1 });
    expect(first?.throughput).toBeCloseTo(1000 / 21, -1);
  });

  it.each([
    ['\\set a 1', '', 'contains no SQL statement'],
    ['SELECT :a', '', 'undefined variable :a'],
    ['\\sleep 1\nSELECT 1;', '', 'cannot run the pgbench script at "\\sleep'],
    ['TABLE t', '', 'create the tables with --init'],
    ['BEGIN', '', 'ends inside a transaction'],
    ['SELECT 1', 'SELECT 1;\nSELECT 1 / 0;', 'init, line 2: division by zero'],
  ])('refuses %j', (script, init, message) => expect(run(script, init)).rejects.toThrow(message));
});

describe('quorate bench report', () => {
  it('writes the HTML page next to the result file', async () => {
    const cells = [1, 64].map((clients) => measurementOf({ cell: { clients } }));
    const file = path.join(dir, 'run.json');
    fs.writeFileSync(file, JSON.stringify(runOf(cells)));
    expect(await runCommandLine('bench', 'report', file)).toBe(0);
    const page = fs.readFileSync(path.join(dir, 'run.html'), 'utf8');
    expect(page).toBe(renderReport(runOf(cells)));
  });

  it.each([
    [[], "missing required argument 'file'"],
    [['/nowhere/a.json'], 'cannot read /nowhere/a.json: ENOENT'],
  ])('refuses %j', async (args, message) => {
    await expect(runCommandLine('bench', 'report', ...args)).rejects.toThrow(message);
  });

  it('rejects a file that is not a benchmark result', async () => {
    const file = path.join(dir, 'other.json');
    fs.writeFileSync(file, '{}');
    await expect(runCommandLine('bench', 'report', file)).rejects.toThrow('is not a result');
    fs.writeFileSync(file, '{');
    await expect(runCommandLine('bench', 'report', file)).rejects.toThrow('is not JSON');
  });
});
