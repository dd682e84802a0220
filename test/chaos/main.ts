/**
 * `npm run chaos` tests a cluster of real processes with real clients (the `pg` driver and pgbench). It kills and
 * pauses nodes, partitions the network, shifts clocks and fills a disk. It needs no privileges, and reports any fault
 * that this machine cannot produce.
 *
 * The exit code is 0 if the history is strictly serializable, no acknowledged write is lost, and pgbench's balances
 * agree. Recovery times are reported but do not fail the run.
 */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Random } from '../../base/env/env.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { MAIN, ProcessCluster } from '../support/process-cluster.ts';
import { Availability, quantile } from './availability.ts';
import { ChaosClients } from './clients.ts';
import { FakeClock, findFakeTime } from './fake-clock.ts';
import type { Fault, Hit, Room } from './faults.ts';
import { FAULTS, begin, heal, setUpBallast } from './faults.ts';
import { MEMBER_FLAGS, MemberChanges } from './members.ts';
import { PgbenchLoad, hasPgbench } from './pgbench-load.ts';
import type { Round } from './report.ts';
import { lineOf, summary } from './report.ts';
import { SmallDisk } from './small-disk.ts';

const SCENARIOS = ['faults', 'members', 'growth'] as const;
const DISK_BYTES = 1 << 30;
const CALM_MS = 2500;
const SETTLE_MS = 4000;

interface Options {
  readonly scenario: (typeof SCENARIOS)[number];
  readonly minutes: number;
  readonly seed: number;
  readonly nodes: number;
  /** The number of replicas of each range. If undefined, every node has one. */
  readonly replicas: number | undefined;
  readonly faults: readonly Fault[];
  readonly hasPgbench: boolean;
  /** The pause of a list client between its transactions. */
  readonly thinkMs: number;
  /** Directory in which the history and the nodes' logs are kept. */
  readonly dir: string;
}

class Chaos {
  readonly #options: Options;
  readonly #random: Random;
  readonly #availability = new Availability();
  readonly #clocks = new Map<number, FakeClock>();
  readonly #rounds: Round[] = [];
  #disk: Room['disk'];

  constructor(options: Options) {
    this.#options = options;
    this.#random = seededRandom(options.seed);
  }

  async run(): Promise<number> {
    const { nodes, dir } = this.#options;
    fs.mkdirSync(dir, { recursive: true });
    const historyFile = path.join(dir, 'history.jsonl');
    const isOfMembers = this.#options.scenario !== 'faults';
    const cluster = await ProcessCluster.start(
      isOfMembers
        ? { flags: MEMBER_FLAGS }
        : { nodes, hasRelays: true, prepare: (node) => this.#prepare(node.id, node.dir) },
    );
    try {
      const clients = new ChaosClients(cluster, {
        random: this.#random,
        availability: this.#availability,
        historyFile,
        thinkMs: this.#options.thinkMs,
      });
      const pgbench = this.#options.hasPgbench ? new PgbenchLoad(cluster) : undefined;
      const stage = {
        cluster,
        clients,
        availability: this.#availability,
        random: this.#random,
        print,
      };
      if (this.#options.scenario === 'growth') {
        await new MemberChanges(stage).compareThroughput();
        return 0;
      }
      const problems = isOfMembers
        ? [...(await new MemberChanges(stage).play())]
        : await this.#play(cluster, clients, pgbench);
      const check = spawnSync(process.execPath, [MAIN, 'check', historyFile], { encoding: 'utf8' });
      print(check.stdout.trim());
      if (check.status !== 0)
        problems.push(`the history in ${historyFile} failed the strict serializability check`);
      if (!isOfMembers) print(summary(this.#rounds));
      for (const problem of problems) print(`WRONG: ${problem}`);
      print(`the history and the node logs are in ${dir}`);
      print(problems.length === 0 ? 'everything held' : 'something did not hold');
      return problems.length === 0 ? 0 : 1;
    } finally {
      keepLogs(cluster, this.#disk, dir);
      await cluster.stop();
      this.#disk?.disk.close();
    }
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
    if (this.#disk !== undefined) await setUpBallast(cluster);
    await clients.spreadRanges(this.#options.replicas);
    clients.start();
    pgbench?.start();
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
    const audit = await pgbench?.audit();
    if (audit !== undefined) print(`pgbench: ${audit.transfers} transactions`);
    return [
      ...new Set(clients.surprises),
      ...(audit?.problem === undefined ? [] : [audit.problem]),
    ];
  }

  /** Returns the faults that this machine can produce, shuffled by the seed. */
  #possible(): Fault[] {
    const { faults } = this.#options;
    const missing = new Set<Fault>();
    if (this.#clocks.size === 0) missing.add('clock jump');
    if (this.#disk === undefined) missing.add('full disk');
    for (const fault of faults)
      if (missing.has(fault))
        print(`skipping the fault "${fault}", which this machine cannot produce`);
    const kinds = faults.filter((fault) => !missing.has(fault));
    for (let i = kinds.length - 1; i > 0; i--) {
      const j = this.#random.int(0, i);
      [kinds[i], kinds[j]] = [kinds[j] as Fault, kinds[i] as Fault];
    }
    return kinds;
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

function usage(text: string): never {
  process.stderr.write(`chaos: ${text}\n`);
  process.exit(1);
}

function readOptions(): Options {
  const { values } = parseArgs({
    options: {
      scenario: { type: 'string', default: 'faults' },
      minutes: { type: 'string', default: '5' },
      seed: { type: 'string', default: '1' },
      nodes: { type: 'string', default: '3' },
      replicas: { type: 'string' },
      faults: { type: 'string', default: FAULTS.join(',') },
      pgbench: { type: 'string', default: 'auto' },
      think: { type: 'string', default: '0' },
      dir: { type: 'string' },
    },
  });
  const numberOf = (
    name: 'minutes' | 'seed' | 'nodes' | 'think',
    min: number,
    max: number,
  ): number => {
    const value = Number(values[name]);
    return value >= min && value <= max
      ? value
      : usage(`--${name} must be a number from ${min} to ${max}`);
  };
  const faults = values.faults.split(',').map((name) => {
    const fault = FAULTS.find((each) => each === name.trim());
    return fault ?? usage(`unknown fault "${name}"; choose from: ${FAULTS.join(', ')}`);
  });
  const scenario =
    SCENARIOS.find((each) => each === values.scenario) ??
    usage(`--scenario must be one of ${SCENARIOS.join(', ')}`);
  const replicas = values.replicas === undefined ? undefined : Number(values.replicas);
  if (replicas !== undefined && ![3, 5, 7].includes(replicas))
    usage('--replicas must be 3, 5 or 7');
  return {
    replicas,
    scenario,
    faults,
    minutes: numberOf('minutes', 0, 10_000),
    nodes: numberOf('nodes', 3, 7),
    seed: numberOf('seed', 1, 0xffffffff),
    hasPgbench: values.pgbench !== 'off' && hasPgbench(),
    thinkMs: numberOf('think', 0, 60_000),
    dir: values.dir ?? fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-chaos-')),
  };
}

process.exitCode = await new Chaos(readOptions()).run();
