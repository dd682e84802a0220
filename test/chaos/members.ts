/**
 * `npm run chaos -- --scenario members` tests membership changes under the bank and list-append workloads. Three nodes
 * grow to five, permanently lose two, gain two replacements, and shrink to three. The test uses the operator's commands
 * and kills nodes with SIGKILL in between. After each step, every range must return to three replicas. Commits must
 * never stop for more than three seconds.
 *
 * `--scenario growth` measures the throughput gained from two more nodes.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { BankWorkload } from '../e2e/bank-workload.ts';
import { Command } from '../support/command.ts';
import { connect } from './clients.ts';
import { seconds } from './report.ts';
import { measureSingleRows, setUpSingleRows } from './single-rows.ts';
import type { Stage } from './stage.ts';

/** Flags for `quorate start`. The `--dead-after` time is longer than a killed node takes to restart. */
export const MEMBER_FLAGS = ['--dead-after', '6'];

const COPIES = 3;
const GAP_MAX_MS = 3000;
const DOWN_MS = 1000;
const LOOK_MS = 250;

export class MemberChanges {
  readonly #stage: Stage;
  readonly #bank: BankWorkload;
  readonly #problems: string[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#bank = new BankWorkload(stage.cluster, { isPaced: false });
  }

  /** Runs the membership scenario and returns the violations found. */
  async play(): Promise<readonly string[]> {
    const { cluster, clients, print } = this.#stage;
    await clients.setUp();
    await this.#bank.setUp();
    await clients.spreadRanges();
    clients.start();
    this.#bank.start();
    await this.#step('nodes 4 and 5 join', () => this.#grow());
    await this.#step('node 1 is permanently lost', () => this.#lose(1));
    await this.#step('node 4 is permanently lost', () => this.#lose(4));
    await this.#step('nodes 6 and 7 replace them', async () => {
      await this.#grow();
      for (const id of [1, 4]) await this.#command('replace', id);
    });
    for (const id of [2, 6])
      await this.#step(`node ${id} is decommissioned`, () => this.#shrink(id));
    await Promise.all([clients.stop(), this.#bank.stop()]);
    const books = await this.#bank.verify(cluster.nodes[0]?.id ?? 0);
    print(`bank: ${this.#bank.counts.acknowledged} transfers`);
    const wrong = Object.entries(books).filter(
      ([, found]: [string, unknown[]]) => found.length > 0,
    );
    return [
      ...this.#problems,
      ...new Set([...clients.surprises, ...this.#bank.violations]),
      ...wrong.map(([what, found]) => `bank, ${what}: ${String(found)}`),
    ];
  }

  async #step(words: string, change: () => Promise<void>): Promise<void> {
    const { availability, print } = this.#stage;
    const fromMs = performance.now();
    await change();
    await this.#whenWhole();
    const toMs = performance.now();
    const gapMs = availability.longestGapMs(fromMs, toMs);
    const gap = `nothing committed for ${seconds(gapMs)}`;
    print(
      `${words}: all ranges fully replicated after ${seconds(toMs - fromMs)}; ${gap}; replicas per node: ${await this.#spread()}`,
    );
    if (gapMs > GAP_MAX_MS) this.#problems.push(`${words}: ${gap}`);
  }

  async #grow(): Promise<void> {
    const { cluster, clients } = this.#stage;
    const added = [await cluster.addNode(), await cluster.addNode()];
    for (const node of added) clients.startAt(node);
    for (const { id } of added) this.#bank.startAt(id);
    await cluster.whenReady();
    // Kill a node only after the new nodes have their replicas, because a node that has just restarted is temporarily
    // excluded from rebalancing.
    await this.#whenUsed(added.map(({ id }) => id));
    await this.#killOne();
  }

  async #lose(id: number): Promise<void> {
    const { cluster } = this.#stage;
    await cluster.kill(id);
    cluster.forget(id);
  }

  async #shrink(id: number): Promise<void> {
    const { cluster } = this.#stage;
    await Promise.all([
      this.#command('decommission', id),
      pause(DOWN_MS).then(() => this.#killOne(id)),
    ]);
    await cluster.until(`node ${id} to exit`, () => !cluster.isRunning(id));
    cluster.forget(id);
  }

  /**
   * Kills and restarts a random node other than `but`. The first remaining node is spared, because it receives the
   * commands.
   */
  async #killOne(but?: number): Promise<void> {
    const { cluster, random } = this.#stage;
    const ids = cluster.nodes.flatMap(({ id }) => (id === but ? [] : id)).slice(1);
    const victim = ids[random.int(0, ids.length - 1)] ?? 0;
    await cluster.kill(victim);
    await pause(DOWN_MS);
    cluster.startNode(victim);
    await cluster.whenReady(victim);
  }

  async #command(verb: string, id: number): Promise<void> {
    const { cluster } = this.#stage;
    const dir = cluster.nodes.find((node) => node.id !== id)?.dir ?? '';
    const command = new Command(['node', verb, String(id), '--data', dir]);
    await cluster.until(`"node ${verb} ${id}" to finish`, () => command.child.exitCode !== null);
    if ((await command.exit) !== 0) throw new Error(`node ${verb} ${id}: ${command.output}`);
  }

  /** Returns the voters of each range, or an empty list if SHOW RANGES currently fails. */
  async #voters(): Promise<readonly (readonly number[])[]> {
    await pause(LOOK_MS);
    const { cluster } = this.#stage;
    const client = await connect(cluster);
    const shown = await client.query<{ replicas: unknown }>('SHOW RANGES').catch(() => undefined);
    await client.end();
    return (shown?.rows ?? []).map(({ replicas }) =>
      (String(replicas).match(/\d+/g) ?? []).map(Number),
    );
  }

  async #whenWhole(): Promise<void> {
    const { cluster } = this.#stage;
    await cluster.until(`${COPIES} live replicas of every range`, async () => {
      const ranges = await this.#voters();
      const isWhole = (ids: readonly number[]): boolean =>
        ids.length === COPIES && ids.every((id) => cluster.isRunning(id));
      return ranges.length > 0 && ranges.every(isWhole);
    });
  }

  /** Waits until each of the nodes has at least half of its fair share of replicas. */
  async #whenUsed(ids: readonly number[]): Promise<void> {
    const { cluster } = this.#stage;
    await cluster.until(`replicas on nodes ${ids.join(' and ')}`, async () => {
      const all = (await this.#voters()).flat();
      const least = Math.max(1, all.length / cluster.nodes.length / 2);
      return ids.every((id) => all.filter((each) => each === id).length >= least);
    });
  }

  async #spread(): Promise<string> {
    const all = (await this.#voters()).flat();
    const { nodes } = this.#stage.cluster;
    return nodes.map(({ id }) => `${id}: ${all.filter((each) => each === id).length}`).join(', ');
  }

  /** Compares the throughput with three and five nodes. No other clients may be running. */
  async compareThroughput(): Promise<void> {
    const { cluster, print } = this.#stage;
    await setUpSingleRows(cluster);
    const few = await measureSingleRows(cluster);
    const added = [await cluster.addNode(), await cluster.addNode()];
    await cluster.whenReady();
    await this.#whenUsed(added.map(({ id }) => id));
    const many = await measureSingleRows(cluster);
    print(
      `single-row updates per second: ${few} with 3 nodes, ${many} with 5 nodes and 3 replicas per range`,
    );
  }
}
