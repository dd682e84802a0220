/**
 * `npm run chaos -- --scenario overload` fills every connection of a node with `--memory 512MiB`. The clients need far
 * more memory than that. Every node must stay within its budget and answer a superuser, and some clients must be served.
 *
 * The nodes get the clients one after the other. Two cores could not run all of them at once.
 */
import { once } from 'node:events';
import fs from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { must } from '../../../base/assert.ts';
import { BUDGET_BYTES } from '../../support/memory-cap.ts';
import type { ClusterNode, ProcessCluster } from '../../support/process-cluster.ts';
import { withDeadline } from '../../support/process-cluster.ts';
import type { Options } from '../options.ts';
import type { Load, Outcome } from './load-thread.ts';
import { REQUESTS, SETUP } from './requests.ts';

const SUPERUSER_CONNECTIONS = 5;
const PROBE_EVERY_MS = 200;
const SAMPLE_EVERY_MS = 50;
const ANSWER_MS_MAX = 1000;
/** The longest time in which a node may complete no request of the load. */
const UNSERVED_MS_MAX = 10_000;
const FORCED_SHARE_MAX = 0.1;
/** In the short form, a node's turn ends when it has answered this many requests. */
const SHORT_REQUESTS = 400;
/** A client that connects again can arrive before the node has noticed the end of its last connection. */
const EXPECTED = /^(53200|53300) /;
/** This needs two thirds of the SQL budget, so it fails if the load has left memory behind. */
const LARGE_QUERY = 'SELECT cardinality(array_agg(body)) FROM wide';

export class Overload {
  readonly #cluster: ProcessCluster;
  readonly #options: Options;
  readonly #print: (text: string) => void;
  readonly #counts = new Map<string, { served: number; refused: number }>();
  /** With the number of times that each has occurred. */
  readonly #problems = new Map<string, number>();
  #isOver = false;

  constructor(cluster: ProcessCluster, options: Options, print: (text: string) => void) {
    this.#cluster = cluster;
    this.#options = options;
    this.#print = print;
  }

  /** Returns the violations found. */
  async play(): Promise<readonly string[]> {
    const cluster = this.#cluster;
    const admin = await cluster.connect(cluster.first.id);
    for (const text of SETUP) await admin.query(text);
    admin.close();
    const watching = Promise.all(cluster.nodes.map((node) => this.#watch(node)));
    for (const node of cluster.nodes) if (this.#areAllUp) await this.#overload(node);
    this.#isOver = true;
    await watching;
    if (!this.#areAllUp) this.#note('a node has stopped');
    for (const [request, { served, refused }] of this.#counts)
      this.#print(`  ${request}: ${served} served, ${refused} refused`);
    for (const request of this.#options.isShort ? [] : Object.keys(REQUESTS))
      if (!this.#counts.get(request)?.served) this.#note(`no request "${request}" has succeeded`);
    return Array.from(this.#problems, ([text, count]) => `${text} (${count} times)`);
  }

  get #areAllUp(): boolean {
    return this.#cluster.nodes.every(({ id }) => this.#cluster.isRunning(id));
  }

  #note(problem: string): void {
    this.#problems.set(problem, (this.#problems.get(problem) ?? 0) + 1);
  }

  async #overload(node: ClusterNode): Promise<void> {
    const { id } = node;
    const cluster = this.#cluster;
    const { isShort, minutes, seed } = this.#options;
    const before = must(await cluster.status(id));
    const workerData: Load = { node, clients: before.clientsMax - SUPERUSER_CONNECTIONS, seed };
    const load = new Worker(new URL('load-thread.ts', import.meta.url), { workerData });
    const startMs = performance.now();
    let [requests, servedAtMs, unservedMs] = [0, startMs, 0];
    load.on('message', (outcome: Outcome) => {
      this.#count(outcome);
      if (outcome.request === 'login') return;
      requests++;
      if (outcome.error === undefined) servedAtMs = performance.now();
    });
    const endMs = startMs + (minutes * 60_000) / cluster.nodes.length;
    const isDone = (): boolean =>
      isShort ? requests >= SHORT_REQUESTS : performance.now() > endMs;
    while (this.#areAllUp && !isDone()) {
      await pause(PROBE_EVERY_MS);
      unservedMs = Math.max(unservedMs, performance.now() - servedAtMs);
    }
    load.postMessage('stop', []);
    await once(load, 'exit');
    const after = await cluster.status(id);
    if (after === undefined) return;
    const forcedMs = must(after.counters['gcForcedMs']) - must(before.counters['gcForcedMs']);
    const forcedShare = forcedMs / (after.uptimeMs - before.uptimeMs);
    this.#print(
      `node ${id}: ${workerData.clients} clients made ${requests} requests; forced collections took ` +
        `${(100 * forcedShare).toFixed(1)}% of the time; the longest time without a success was ${Math.round(unservedMs)} ms`,
    );
    if (!isShort && forcedShare > FORCED_SHARE_MAX)
      this.#note(`node ${id} has forced too many collections`);
    if (!isShort && unservedMs > UNSERVED_MS_MAX)
      this.#note(`node ${id} has served no client for too long`);
    await this.#checkRelease(id);
  }

  async #checkRelease(id: number): Promise<void> {
    const client = await this.#cluster.connect(id);
    let failure: unknown;
    const ask = (): Promise<unknown> =>
      client.query(LARGE_QUERY).catch((error: unknown) => void (failure = error));
    await this.#cluster
      .until(`free memory on node ${id}`, ask)
      .catch(() =>
        this.#note(`node ${id} has not released its memory: ${JSON.stringify(failure)}`),
      );
    client.close();
  }

  #count({ request, error }: Outcome): void {
    const counts = this.#counts.getOrInsert(request, { served: 0, refused: 0 });
    counts[error === undefined ? 'served' : 'refused']++;
    if (error !== undefined && !EXPECTED.test(error))
      this.#note(`${request}: ${error.replaceAll(/(?<=.)\b\d+/g, 'N')}`);
  }

  /** Probes a node as a superuser, and samples its memory, until the run is over. */
  async #watch({ id }: ClusterNode): Promise<void> {
    const client = await this.#cluster.connect(id);
    let peakBytes = 0;
    const sampling = setInterval(() => {
      peakBytes = Math.max(peakBytes, anonymousBytesOf(this.#cluster.pidOf(id)));
    }, SAMPLE_EVERY_MS);
    const answersMs: number[] = [];
    while (!this.#isOver) {
      const askedMs = performance.now();
      await withDeadline('a superuser', client.query('SELECT n FROM wide WHERE id = 1')).catch(
        (error: unknown) => this.#note(`the superuser of node ${id} got ${String(error)}`),
      );
      answersMs.push(Math.round(performance.now() - askedMs));
      await pause(PROBE_EVERY_MS);
    }
    clearInterval(sampling);
    const late = answersMs.filter((ms) => ms > ANSWER_MS_MAX).length;
    this.#print(
      `node ${id}: at most ${peakBytes >> 20} MiB; the superuser's longest wait was ${Math.max(...answersMs)} ms, ` +
        `and ${late} of ${answersMs.length} answers were late`,
    );
    if (peakBytes > BUDGET_BYTES) this.#note(`node ${id} has exceeded its budget`);
    if (!this.#options.isShort && late > 0)
      this.#note(`node ${id} has let a superuser wait too long`);
  }
}

/** The resident size would also count mapped data files, which the kernel can drop. */
function anonymousBytesOf(pid: number | undefined): number {
  try {
    const status = fs.readFileSync(`/proc/${pid}/status`, 'latin1');
    return Number(/RssAnon:\s*(\d+)/.exec(status)?.[1] ?? 0) * 1024;
  } catch {
    // The end of the node is reported elsewhere.
    return 0;
  }
}
