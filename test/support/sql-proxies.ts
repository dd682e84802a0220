/** Runs HAProxy and PgBouncer on loopback ports, with the configurations of the manual's page about them. */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { must } from '../../base/assert.ts';
import { ProcessGuard } from './process-cluster-guard.ts';
import type { ClusterNode } from './process-cluster.ts';
import { ROOT } from './project-root.ts';

const HOST = '127.0.0.1';
const PAGE = path.join(ROOT, 'docs/operate/load-balancing.md');

function findProgram(name: string): string | undefined {
  const dirs = [...(process.env.PATH ?? '').split(path.delimiter), '/usr/sbin'];
  return dirs.map((dir) => path.join(dir, name)).find(fs.existsSync);
}

/** Returns whether tests with the proxies should run, and prints a notice if they are skipped. In CI they always run. */
export function wantsProxies(): boolean {
  const missing = ['haproxy', 'pgbouncer'].filter((name) => findProgram(name) === undefined);
  if (missing.length === 0 || process.env.CI === 'true') return true;
  process.stderr.write(`skipped: tests that need ${missing.join(' and ')}\n`);
  return false;
}

/** Returns the page's code block in this language, with the test's addresses and paths in place of the examples. */
export function manualBlock(language: string, changes: Record<string, string> = {}): string {
  const block = new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\``, 'm');
  let text = must(block.exec(fs.readFileSync(PAGE, 'utf8'))?.[1]);
  for (const [from, to] of Object.entries(changes)) {
    if (!text.includes(from)) throw new Error(`the manual's ${language} block lacks "${from}"`);
    text = text.replaceAll(from, to);
  }
  if (text.includes('10.0.0.')) throw new Error(`an example address is left in:\n${text}`);
  return text;
}

export class SqlProxies {
  /** What both programs have printed. */
  output = '';
  readonly #dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-proxies-'));
  readonly #guard = new ProcessGuard();
  readonly #running: { readonly child: ChildProcess; readonly exit: Promise<unknown> }[] = [];

  constructor() {
    // PgBouncer refuses to run as root, and its other user must be able to read the files.
    fs.chmodSync(this.#dir, 0o755);
    this.#guard.watchDirectory(this.#dir);
  }

  startHaproxy(port: number, nodes: readonly ClusterNode[]): void {
    const changes: Record<string, string> = { '10.0.0.9:5432': `${HOST}:${port}` };
    for (const { id, host, sqlPort, httpPort } of nodes)
      changes[`10.0.0.${id}:7432 port 7480`] = `${host}:${sqlPort} port ${httpPort}`;
    const file = this.#write('haproxy.cfg', manualBlock('haproxy', changes));
    this.#spawn('haproxy', ['-db', '-n', '100', '-f', file]);
  }

  startPgBouncer(port: number, balancerPort: number, ca: string): void {
    this.#write('ca.crt', ca);
    this.#write('userlist.txt', manualBlock('userlist'));
    const config = manualBlock('ini', {
      'listen_port = 6432': `listen_port = ${port}`,
      'host=10.0.0.9 port=5432': `host=${HOST} port=${balancerPort}`,
      '/etc/pgbouncer': this.#dir,
    });
    const asUser = process.getuid?.() === 0 ? ['--user', 'nobody'] : [];
    this.#spawn('pgbouncer', [...asUser, this.#write('pgbouncer.ini', config)]);
  }

  async stop(): Promise<void> {
    for (const { child } of this.#running) child.kill('SIGKILL');
    await Promise.all(this.#running.map(({ exit }) => exit));
    fs.rmSync(this.#dir, { recursive: true, force: true });
    this.#guard.release();
  }

  #write(name: string, text: string): string {
    const file = path.join(this.#dir, name);
    fs.writeFileSync(file, text);
    fs.chmodSync(file, 0o644);
    return file;
  }

  #spawn(name: string, args: readonly string[]): void {
    const program = findProgram(name);
    if (program === undefined) throw new Error(`this needs ${name}, which is not installed`);
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => (this.output += chunk.toString()));
    this.#running.push({ child, exit: once(child, 'exit') });
    if (child.pid !== undefined) this.#guard.watch(child.pid);
  }
}
