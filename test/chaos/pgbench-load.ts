/**
 * Runs pgbench against every node during the chaos test, restarting it whenever it exits. At the end, the TPC-B
 * balances must agree.
 */
import type { ChildProcess } from 'node:child_process';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import type { ClusterNode, ProcessCluster } from '../support/process-cluster.ts';
import { connect } from './clients.ts';

const SCALE = 2;
/**
 * Transactions per second of all nodes together. It is kept low because the clients whose latency is measured share the
 * machine.
 */
const RATE = 30;
const RESTART_MS = 500;
/** The tables are split at these keys, so that most transactions commit in several ranges. */
const MIDDLE_KEYS = {
  pgbench_accounts: SCALE * 50_000 + 1,
  pgbench_tellers: SCALE * 5 + 1,
  pgbench_branches: SCALE / 2 + 1,
};

const BOOKS = `
  SELECT (SELECT sum(abalance) FROM pgbench_accounts) AS accounts,
         (SELECT sum(tbalance) FROM pgbench_tellers) AS tellers,
         (SELECT sum(bbalance) FROM pgbench_branches) AS branches,
         (SELECT coalesce(sum(delta), 0) FROM pgbench_history) AS history,
         (SELECT count(*) FROM pgbench_history) AS transfers`;

export function hasPgbench(): boolean {
  return spawnSync('pgbench', ['--version']).status === 0;
}

export class PgbenchLoad {
  readonly #cluster: ProcessCluster;
  readonly #children = new Map<number, ChildProcess>();
  #isOver = false;

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
  }

  /**
   * Loads pgbench's tables, and rejects if that fails. It must not block the event loop, because this process relays
   * the traffic between nodes.
   */
  async setUp(): Promise<void> {
    const args = [...this.#target(this.#cluster.node(1)), '-i', '-s', String(SCALE), '-q'];
    await promisify(execFile)('pgbench', args);
    const client = await connect(this.#cluster);
    for (const [table, middle] of Object.entries(MIDDLE_KEYS))
      await client.query(`ALTER TABLE ${table} SPLIT AT VALUES (${middle})`);
    await client.end();
  }

  start(): void {
    for (const node of this.#cluster.nodes) this.#run(node);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    const ends = [...this.#children.values()].map(
      (child) => new Promise((resolve) => child.once('exit', resolve)),
    );
    for (const child of this.#children.values()) child.kill('SIGKILL');
    await Promise.all(ends);
  }

  /** Checks that the balances agree. Returns any mismatch and the number of committed transfers. */
  async audit(): Promise<{ readonly problem: string | undefined; readonly transfers: number }> {
    const client = await connect(this.#cluster);
    const { rows } = await client.query<Record<string, string>>(BOOKS);
    await client.end();
    const { transfers, ...sums } = rows[0] ?? {};
    const agree = new Set(Object.values(sums).map(Number)).size === 1;
    const problem = agree
      ? undefined
      : `the sums of pgbench's balances differ: ${JSON.stringify(sums)}`;
    return { problem, transfers: Number(transfers) };
  }

  #run(node: ClusterNode): void {
    const rate = String(RATE / this.#cluster.nodes.length);
    const args = ['-n', '-c', '1', '-T', '3600', '-R', rate, '--max-tries', '10'];
    const child = spawn('pgbench', [...this.#target(node), ...args], { stdio: 'ignore' });
    this.#children.set(node.id, child);
    child.once('exit', () => {
      this.#children.delete(node.id);
      if (!this.#isOver) setTimeout(() => this.#again(node), RESTART_MS);
    });
  }

  #again(node: ClusterNode): void {
    if (!this.#isOver) this.#run(node);
  }

  #target({ host, sqlPort }: ClusterNode): string[] {
    return ['-h', host, '-p', String(sqlPort), '-U', 'quorate', 'quorate'];
  }
}
