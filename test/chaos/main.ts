/**
 * `npm run chaos` tests a cluster of real processes with real clients (the `pg` driver and pgbench). It kills and
 * pauses nodes, partitions the network, shifts clocks and fills a disk. It needs no privileges, and reports any fault
 * that this machine cannot produce.
 *
 * The exit code is 0 if the history is strictly serializable, no acknowledged write is lost, and pgbench's balances
 * agree. Recovery times fail the run only in the scenarios `network` and `members`.
 */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '../../base/env/env.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { startOnHosts } from '../hosts/host-cluster.ts';
import { HostNetwork } from '../hosts/host-network.ts';
import { MAIN, ProcessCluster } from '../support/process-cluster.ts';
import { releasedProgram } from '../support/released-program.ts';
import { Availability, quantile } from './availability.ts';
import { ChaosClients } from './clients.ts';
import { DocumentLoad } from './documents.ts';
import { FakeClock, findFakeTime } from './fake-clock.ts';
import type { Fault, Hit, Room } from './faults.ts';
import { FAULTS, begin, heal, setUpBallast } from './faults.ts';
import { MEMBER_FLAGS, MemberChanges } from './members.ts';
import { NETWORK_SCENARIO_FAULTS } from './network-faults.ts';
import { NetworkScenario } from './network.ts';
import type { Options } from './options.ts';
import { readOptions } from './options.ts';
import { PgbenchLoad } from './pgbench-load.ts';
import { inPrivateNetwork } from './private-network.ts';
import { shuffled } from './random-choice.ts';
import type { Round } from './report.ts';
import { lineOf, summary } from './report.ts';
import { SmallDisk } from './small-disk.ts';
import type { Stage } from './stage.ts';
import { PREVIOUS_RELEASE } from './upgrade.ts';

const DISK_BYTES = 1 << 30;
const CALM_MS = 2500;
const SETTLE_MS = 4000;

class Chaos {
  readonly #options: Options;
  readonly #dir: string;
  readonly #historyFile: string;
  readonly #random: Random;
  readonly #availability = new Availability();
  readonly #clocks = new Map<number, FakeClock>();
  readonly #rounds: Round[] = [];
  #disk: Room['disk'];

  constructor(options: Options) {
    this.#options = options;
    this.#dir = options.dir ?? fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-chaos-'));
    this.#historyFile = path.join(this.#dir, 'history.jsonl');
    this.#random = seededRandom(options.seed);
  }

  async run(): Promise<number> {
    fs.mkdirSync(this.#dir, { recursive: true });
    switch (this.#options.scenario) {
      case 'faults':
        return this.#runFaults();
      case 'network':
        return this.#runNetwork();
      case 'members':
        return this.#using(await ProcessCluster.start({ flags: MEMBER_FLAGS }), async (stage) =>
          this.#judge(await new MemberChanges(stage).play()),
        );
      case 'growth':
        return this.#using(await ProcessCluster.start({ flags: MEMBER_FLAGS }), async (stage) => {
          await new MemberChanges(stage).compareThroughput();
          return 0;
        });
    }
  }

  async #runFaults(): Promise<number> {
    const cluster = await ProcessCluster.start({
      nodes: this.#options.nodes,
      hasRelays: true,
      prepare: (node) => this.#prepare(node.id, node.dir),
    });
    return this.#using(cluster, async ({ clients }) => {
      const pgbench = this.#options.hasPgbench ? new PgbenchLoad(cluster) : undefined;
      const problems = await this.#play(cluster, clients, pgbench);
      print(summary(this.#rounds));
      return this.#judge(problems);
    });
  }

  async #runNetwork(): Promise<number> {
    const { nodes, minutes, isShort, replicas = 3 } = this.#options;
    const faults = this.#chosenOf(NETWORK_SCENARIO_FAULTS);
    const { commit } = PREVIOUS_RELEASE;
    const previous = faults.includes('upgrade') ? await releasedProgram(commit) : undefined;
    if (faults.includes('upgrade') && previous === undefined)
      print(`skipping the fault "upgrade", because this clone lacks commit ${commit}`);
    const network = await HostNetwork.create(nodes);
    try {
      return await this.#using(
        await startOnHosts(network, { program: previous }),
        async (stage) => {
          const options = { minutes, replicas, faults, isShort, previous };
          return this.#judge(await new NetworkScenario({ ...stage, network }, options).play());
        },
      );
    } finally {
      network.remove();
    }
  }

  /** Runs a scenario, then keeps the nodes' logs and stops the cluster. */
  async #using(cluster: ProcessCluster, play: (stage: Stage) => Promise<number>): Promise<number> {
    const random = this.#random;
    const availability = this.#availability;
    try {
      const clients = new ChaosClients(cluster, {
        random,
        availability,
        historyFile: this.#historyFile,
        thinkMs: this.#options.thinkMs,
      });
      return await play({ cluster, clients, availability, random, print });
    } finally {
      keepLogs(cluster, this.#disk, this.#dir);
      await cluster.stop();
      this.#disk?.disk.close();
    }
  }

  /** Checks the history, prints the verdict, and returns the exit code. */
  #judge(found: readonly string[]): number {
    const file = this.#historyFile;
    const problems = [...found];
    const check = spawnSync(process.execPath, [MAIN, 'check', file], { encoding: 'utf8' });
    print(check.stdout.trim());
    if (check.status !== 0)
      problems.push(`the history in ${file} failed the strict serializability check`);
    for (const problem of problems) print(`WRONG: ${problem}`);
    print(`the history and the node logs are in ${this.#dir}`);
    print(problems.length === 0 ? 'everything held' : 'something did not hold');
    return problems.length === 0 ? 0 : 1;
  }

  #chosenOf<T extends string>(known: readonly T[]): T[] {
    return this.#options.faults.flatMap((name) => known.filter((fault) => fault === name));
  }

  async #prepare(
    id: number,
    dir: string,
  ): Promise<{ prefix: readonly string[]; environment: Readonly<Record<string, string>> }> {
    const { faults, nodes } = this.#options;
    let environment: Readonly<Record<string, string>> = {};
    let prefix: readonly string[] = [];
    const library = faults.includes('clock jump') ? findFakeTime() : undefined;
    if (library !== undefined) {
      const clock = new FakeClock(library, path.join(path.dirname(dir), `clock${id}`));
      this.#clocks.set(id, clock);
      ({ environment } = clock);
    }
    if (id === nodes && faults.includes('full disk')) {
      const disk = await SmallDisk.mount(dir, DISK_BYTES);
      if (disk !== undefined) {
        this.#disk = { node: id, disk };
        ({ prefix } = disk);
      }
    }
    return { prefix, environment };
  }

  /** Runs the fault rounds under load and returns the violations found. */
  async #play(
    cluster: ProcessCluster,
    clients: ChaosClients,
    pgbench: PgbenchLoad | undefined,
  ): Promise<string[]> {
    await clients.setUp();
    await pgbench?.setUp();
    const documents = new DocumentLoad(cluster, this.#options.thinkMs);
    await documents.setUp();
    if (this.#disk !== undefined) await setUpBallast(cluster);
    await clients.spreadRanges(this.#options.replicas);
    clients.start();
    pgbench?.start();
    documents.start();
    const kinds = this.#possible();
    await pause(SETTLE_MS);
    const end = performance.now() + this.#options.minutes * 60_000;
    const roundsMin = this.#options.minutes === 0 ? kinds.length : 1;
    for (let at = 0; performance.now() < end || at < roundsMin; at++) {
      const fault = kinds[at % kinds.length];
      if (fault === undefined) break;
      await this.#round(fault, cluster, clients);
    }
    await clients.stop();
    await pgbench?.stop();
    const { writes, problems } = await documents.stop();
    print(`documents: ${writes} writes`);
    const audit = await pgbench?.audit();
    if (audit !== undefined) print(`pgbench: ${audit.transfers} transactions`);
    return [
      ...new Set(clients.surprises),
      ...problems,
      ...(audit?.problem === undefined ? [] : [audit.problem]),
    ];
  }

  /** Returns the faults that this machine can produce, shuffled by the seed. */
  #possible(): Fault[] {
    const faults = this.#chosenOf(FAULTS);
    const missing = new Set<Fault>();
    if (this.#clocks.size === 0) missing.add('clock jump');
    if (this.#disk === undefined) missing.add('full disk');
    for (const fault of faults)
      if (missing.has(fault))
        print(`skipping the fault "${fault}", which this machine cannot produce`);
    return shuffled(
      this.#random,
      faults.filter((fault) => !missing.has(fault)),
    );
  }

  async #round(fault: Fault, cluster: ProcessCluster, clients: ChaosClients): Promise<void> {
    const availability = this.#availability;
    const calmFromMs = performance.now();
    await pause(CALM_MS);
    const leader = await this.#busiestLeader(clients, calmFromMs);
    const room: Room = {
      cluster,
      clients,
      leader,
      random: this.#random,
      clocks: this.#clocks,
      disk: this.#disk,
    };
    const askedMs = performance.now();
    const hit = await begin(fault, room);
    if (hit === undefined) return;
    const fromMs = hit.beganMs ?? askedMs;
    await pause(hit.holdMs);
    const toMs = performance.now();
    await heal(room);
    const healedMs = performance.now() - toMs;
    // Wait for the transactions that the fault blocked, so that their latencies are counted too.
    await pause(500);
    const untilMs = performance.now();
    const round: Round = {
      fault,
      words: hit.words,
      healedMs,
      gapMs: availability.longestGapMs(fromMs, toMs),
      resumedMs: resumed(availability, hit, fromMs, toMs),
      answerMs:
        hit.minority === undefined
          ? undefined
          : availability.slowestAnswerMs(hit.minority, fromMs, toMs),
      p99Ms: quantile(availability.latenciesMs(fromMs, untilMs), 0.99),
      calmP99Ms: quantile(availability.latenciesMs(calmFromMs, fromMs), 0.99),
    };
    this.#rounds.push(round);
    print(lineOf(round));
  }

  async #busiestLeader(clients: ChaosClients, sinceMs: number): Promise<Room['leader']> {
    const led = await clients.led();
    const counts = [...this.#availability.busiest(sinceMs)].sort((a, b) => b[1] - a[1]);
    for (const [range] of counts) {
      for (const [node, ranges] of led) if (ranges.has(range)) return { node, ranges };
    }
    return { node: 1, ranges: led.get(1) ?? new Set() };
  }
}

function resumed(
  availability: Availability,
  { ranges }: Hit,
  fromMs: number,
  toMs: number,
): Round['resumedMs'] {
  if (ranges === undefined) return undefined;
  return availability.resumedMs(fromMs, toMs, ranges) ?? Infinity;
}

/**
 * Copies the nodes' logs to `dir`. The log of a node on the size-limited disk is read through that disk's mount
 * namespace.
 */
function keepLogs(cluster: ProcessCluster, small: Room['disk'], dir: string): void {
  for (const node of cluster.allNodes) {
    const from = small?.node === node.id ? small.disk.pathOf(node.dir) : node.dir;
    const to = path.join(dir, `node${node.id}.log`);
    if (fs.existsSync(path.join(from, 'log'))) fs.copyFileSync(path.join(from, 'log'), to);
  }
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

const options = readOptions();
const play = (): Promise<number> => new Chaos(options).run();
process.exitCode = await (options.scenario === 'network' ? inPrivateNetwork(play) : play());
