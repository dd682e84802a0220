/** Follows the README and the tutorial with Node.js for Windows under Wine, and runs the quick tier there. */
import fs from 'node:fs';
import process from 'node:process';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { httpRequest } from '../support/http-client.ts';
import { until } from '../support/process-cluster.ts';
import { CLONE, WindowsCommand, install, nodeProcesses, shutDown } from './wine.ts';

const TUTORIAL = 'docs/guide/getting-started.md';
const SQL_PORT = 7432;
const CONSOLE_PORT = 7479;

/** npx would link the clone into its cache with a junction, which Wine 8 cannot create. */
function run(name: string, line: string): Promise<string> {
  const direct = line.replace('npx quorate', 'node dist/src/bin/quorate.js');
  return new WindowsCommand(name, direct).succeeded();
}

function blocksOf(page: string, language: string): string[] {
  const text = fs.readFileSync(`${CLONE}/${page}`, 'utf8');
  return text.match(new RegExp(`(?<=\`\`\`${language}\n)[^]*?(?=\`\`\`)`, 'g')) ?? [];
}

/** Returns the rows of the last statement. */
async function query(node: number, sql: string): Promise<Record<string, unknown>[]> {
  const client = new pg.Client(`postgres://quorate@127.0.0.1:${SQL_PORT + node - 1}/postgres`);
  await client.connect();
  const results = await client.query<Record<string, unknown>>(sql).finally(() => client.end());
  return [results].flat().at(-1)?.rows ?? [];
}

async function inject(fault: object): Promise<void> {
  const { status, text } = await httpRequest({
    port: CONSOLE_PORT,
    method: 'POST',
    path: '/console/api/fault',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(fault),
  });
  expect(status, text).toBe(200);
}

async function untilUp(count: number): Promise<void> {
  await until(`${count} nodes up`, async () => {
    const nodes = await query(1, 'SHOW NODES').catch(() => []);
    return nodes.filter((node) => node['is_up']).length === count;
  });
}

beforeAll(async () => {
  install();
  await run('setup', 'npm run build');
});

afterEach(async () => {
  const left = (): string => `\n${nodeProcesses().join('\n')}`;
  await until('all processes to exit', () => nodeProcesses().length === 0, left).finally(shutDown);
});

afterAll(shutDown);

it("npm start: transactions across ranges, the tutorial, the console's faults and Ctrl-C", async () => {
  fs.rmSync(`${CLONE}/quorate-data`, { recursive: true, force: true });
  const demo = new WindowsCommand('start', 'npm start');
  const output = (): string => `\n${demo.output}`;
  await until('the greeting', () => demo.output.includes('Ctrl-C'), output);
  // The supervisor and three nodes. The checks that all processes exit rely on this list.
  expect(nodeProcesses().length).toBeGreaterThanOrEqual(4);
  expect(await query(1, blocksOf('README.md', 'sql')[0] ?? '')).toMatchObject([
    { balance: 90 },
    { balance: 110 },
  ]);
  for (const sql of blocksOf(TUTORIAL, 'sql')) await query(1, sql);

  const commands = blocksOf(TUTORIAL, 'sh').find((block) => block.includes('kill')) ?? '';
  const [kill = '', read = ''] = commands.split('\n');
  await run('kill', kill);
  expect(await run('read', read)).toMatch(/Ada +\| +70[^]*Grace +\| +130/);
  await until('the restart', () => /node 1 .* ended.*again in 5 s/.test(demo.output), output);
  await untilUp(3);
  expect(await run('status', 'npx quorate status')).toContain('3 of 3 nodes are up');

  for (const fault of [
    { kind: 'pause', node: 2 },
    { kind: 'kill', node: 3 },
    { kind: 'cutOff', nodes: [2] },
  ]) {
    await inject(fault);
    await untilUp(2);
    await query(1, 'UPDATE accounts SET balance = balance + 1');
    await inject({ kind: 'reset' });
    await untilUp(3);
  }
  await inject({ kind: 'clock', node: 2, offsetMs: 1000 });
  await inject({ kind: 'disk', node: 3, delayMs: 50 });
  expect(await query(2, 'SELECT balance FROM accounts ORDER BY id')).toEqual([
    { balance: 93 },
    { balance: 113 },
  ]);

  await inject({ kind: 'pause', node: 3 });
  demo.pressCtrlC();
  await until('all processes to exit', () => nodeProcesses().length === 0, output);
  for (const node of [1, 2, 3]) {
    const log = fs.readFileSync(`${CLONE}/quorate-data/node${node}/log`, 'utf8');
    expect(log).toContain('node: stopping');
  }
});

it('a cluster in a unit test', async () => {
  const example = blocksOf('README.md', 'js').find((block) => block.includes('createCluster'));
  fs.writeFileSync(`${CLONE}/example.mjs`, `${example}console.log('finished');`);
  expect(await run('example', 'node example.mjs')).toContain('finished');
});

it('bench pipeline, on simulated machines and real processes', async () => {
  const flags = '--quick --only clients --seconds 1 --warmup 1 --rtt 2';
  const output = await run('bench', `npx quorate bench pipeline ${flags}`);
  expect(output).toMatch(/simulating[^]*measuring real processes[^]*bench-report\.html/);
});

it('npm run golden:update', async () => {
  const file = `${CLONE}/test/golden/raft/check-quorum.txt`;
  const script = fs.readFileSync(file, 'utf8');
  fs.writeFileSync(file, script.replace('\n---\n', '\n---\nwrong\n'));
  await run('golden', 'npm run golden:update -- -t check-quorum');
  expect(fs.readFileSync(file, 'utf8')).toBe(script);
});

it('npm test', async () => {
  const output = await run('test', `npm test -- ${process.env['WINDOWS_TESTS'] ?? ''}`);
  expect(output).toMatch(/Tests +\d+ passed/);
});
