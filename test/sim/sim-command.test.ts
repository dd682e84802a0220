/**
 * Runs `quorate sim` as a user would. A seed must produce the same run in every process, and a user-written workload
 * must be checked.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { quorate } from '../support/command-line.ts';
import { Command } from '../support/command.ts';

const COMMAND = path.resolve('dist/src/bin/quorate.js');
const DOCS = path.resolve('docs/internals/10-simulator.md');
/** Clients with a long think time make a run cheap. */
const LIGHT = ['--think', '2000'];
let directory: string;

beforeAll(() => {
  directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-sim-'));
});

afterAll(() => {
  fs.rmSync(directory, { recursive: true });
});

interface Outcome {
  readonly code: number;
  readonly output: string;
}

async function sim(...args: string[]): Promise<Outcome> {
  const { code, stdout, stderr } = await quorate('sim', ...args);
  return { code, output: stdout + stderr };
}

function simProcess(...args: string[]): Promise<Outcome> {
  return new Promise((resolve) => {
    execFile(process.execPath, [COMMAND, 'sim', ...args], (error, stdout, stderr) => {
      resolve({ code: error === null ? 0 : Number(error.code), output: stdout + stderr });
    });
  });
}

/** Writes the manual's example workload to a file after applying `change`, and returns the file's path. */
function workloadFile(name: string, change: (text: string) => string): string {
  const [, example = ''] = /```js\n([^]*?)```/.exec(fs.readFileSync(DOCS, 'utf8')) ?? [];
  const file = path.join(directory, name);
  fs.writeFileSync(file, change(example));
  return file;
}

describe('quorate sim', () => {
  it('produces the same trace for a seed in separate processes', async () => {
    const args = ['--seed', '9', '--workload', 'bank,lists', '--minutes', '0.1', ...LIGHT];
    const [first, second] = await Promise.all([simProcess(...args), simProcess(...args)]);
    const trace = (text: string): string | undefined => /trace ([0-9a-f]+)/.exec(text)?.[1];
    expect(first.output).toContain('seed 9: ok');
    expect(trace(first.output)).toBeDefined();
    expect(trace(second.output)).toBe(trace(first.output));
  });

  it('runs a user-defined workload and reports its violations', async () => {
    const good = workloadFile('good.mjs', (text) => text);
    const fine = await sim('--workload', good, '--minutes', '0.1', ...LIGHT);
    expect(fine).toMatchObject({ code: 0 });
    const bad = workloadFile('bad.mjs', (text) => text.replace('Number(n) + 1', 'Number(n)'));
    const found = await simProcess('--seed', '3', '--workload', bad, '--minutes', '0.1', ...LIGHT);
    expect(found.code).toBe(1);
    expect(found.output).toMatch(/increments were acknowledged, but the counter is 0/);
    expect(found.output).toContain(`again: quorate sim --seed 3 --workload ${bad}`);
  });

  it('finds the threshold that a failure needs, and prints a command that repeats it', async () => {
    const file = path.join(directory, 'large.mjs');
    fs.writeFileSync(
      file,
      `export default {
         clients: 0,
         async setUp(client, { cluster, fail }) {
           await client.query("CREATE TABLE t AS SELECT repeat('x', 100) AS body");
           await client.query('SELECT body FROM t');
           if (cluster.alive().some(({ node }) => node.status().counters.largeValuesRead > 0)) fail('large');
         },
         async step() {},
       };`,
    );
    const args = ['--workload', file, '--minutes', '0.01', '--faults', 'none', '--nodes', '3'];
    const given = 'write-merge.CUTS_MAX,bulk-sizes.rowBytesMax=40,bulk-sizes.pageRows';
    const found = await sim(...args, '--thresholds', given, '--minimize');
    expect(found.code).toBe(1);
    expect(found.output).toContain('further thresholds shrunk: 3;');
    expect(found.output.trimEnd().split('\n').at(-1)).toBe(
      `again: quorate sim --seed 1 ${args.join(' ')} --thresholds bulk-sizes.rowBytesMax=40`,
    );
    expect((await sim(...args, '--thresholds', 'none')).code).toBe(0);
  });

  it.each([
    ['write-merge.CUT_MAX', 'did you mean write-merge.CUTS_MAX'],
    ['write-merge.CUTS_MAX=33', 'must be a number from 0 to 32'],
    ['write-merge.CUTS_MAX=1.5', 'must be an integer'],
  ])('rejects --thresholds %s', async (given, message) => {
    expect((await sim('--thresholds', given)).output).toContain(message);
  });

  it('applies only the membership and range changes listed in --reshapes', async () => {
    const mix = ['--faults', 'none', '--reshapes', 'join', '--workload', 'bank', ...LIGHT];
    const { output } = await sim(...mix, '--minutes', '0.2', '--trace');
    expect(output).toContain('node 4 joins');
    expect(output).not.toContain('move of range');
  });

  it.each([
    [['sim', '--seeds', '1..100000', '--minutes', '0.01', '--workload', 'bank', ...LIGHT], 141],
    [['bench', 'list'], 0],
  ])('exits without a stack trace when stdout is closed: %j', async (args, code) => {
    const command = new Command(args);
    command.child.stdout?.destroy();
    expect([await command.exit, command.output]).toEqual([code, '']);
  });

  it('explains invalid arguments', async () => {
    expect((await sim('--reshapes', 'grow')).output).toContain(
      'unknown reshape "grow"; choose from: join',
    );
    expect(await sim('--seed', 'x')).toMatchObject({ code: 1 });
    const missing = await sim('--workload', path.join(directory, 'none.mjs'));
    expect(missing.code).toBe(1);
    expect(missing.output).toMatch(/^quorate: could not load workload file .*none\.mjs/);
  });
});
