/**
 * `npm run chaos -- --scenario network` runs five nodes with TLS, each in its own network namespace. It drops their
 * packets, and kills and pauses them during schema changes and an upgrade. The list-append clients test safety, while
 * the probes measure availability.
 */
import type { HostNetwork } from '../hosts/host-network.ts';
import { withDeadline } from '../support/process-cluster.ts';
import { TABLE_RANGES } from './clients.ts';
import type { Layout, NetworkScenarioFault } from './network-faults.ts';
import {
  HOLD_MS,
  NETWORK_SCENARIO_FAULTS,
  partitionOf,
  survives,
  without,
} from './network-faults.ts';
import { lineOf, problemsOf, tableOf } from './report.ts';
import { Probes } from './probes.ts';
import { killing, pausing, pausingWithReads } from './process-faults.ts';
import { pick, shuffled } from './random-choice.ts';
import type { UnnamedInjection } from './rounds.ts';
import { Rounds } from './rounds.ts';
import { SchemaChange } from './schema-changes.ts';
import type { Stage } from './stage.ts';
import { UPGRADE_ROWS, Upgrade } from './upgrade.ts';

const PROBE_MS = 250;
const SHORT_PROBE_MS = 1500;

interface NetworkStage extends Stage {
  readonly network: HostNetwork;
}

export interface NetworkOptions {
  readonly minutes: number;
  readonly replicas: number;
  readonly faults: readonly NetworkScenarioFault[];
  readonly isShort: boolean;
  /** The program of the previous release, if the cluster has started with it. */
  readonly previous: string | undefined;
}

export class NetworkScenario {
  readonly #stage: NetworkStage;
  readonly #options: NetworkOptions;
  readonly #problems: string[] = [];
  readonly #changes: SchemaChange[] = [];

  constructor(stage: NetworkStage, options: NetworkOptions) {
    this.#stage = stage;
    this.#options = options;
  }

  /** Runs the scenario, prints its measurements, and returns the violations found. */
  async play(): Promise<readonly string[]> {
    const { cluster, network, clients, print } = this.#stage;
    const { replicas, isShort } = this.#options;
    await clients.setUp();
    await clients.spreadRanges(replicas);
    clients.start();
    const probeMs = isShort ? SHORT_PROBE_MS : PROBE_MS;
    const probes = new Probes(cluster, probeMs);
    const rounds = new Rounds(probes, isShort, (round) => {
      print(`${new Date().toISOString().slice(11, 19)} ${lineOf(round)}`);
      this.#problems.push(...problemsOf(round, isShort));
    });
    // After a failure, the history and the rounds so far are still worth checking.
    const note = (error: unknown): void => void this.#problems.push(String(error));
    await this.#inject(rounds).catch(note);
    probes.stop();
    network.heal();
    await withDeadline('the final reads', clients.stop()).catch(note);
    for (const change of this.#changes) await change.verify(cluster.first.id).catch(note);
    print(tableOf([...NETWORK_SCENARIO_FAULTS, ...UPGRADE_ROWS], rounds.all, probeMs));
    return [...new Set([...this.#problems, ...clients.surprises, ...probes.surprises])];
  }

  /** Runs the upgrade once, and then the other faults in turn until the time is over. */
  async #inject(rounds: Rounds): Promise<void> {
    const { clients, random, print } = this.#stage;
    const { minutes, faults, isShort, previous } = this.#options;
    const endMs = performance.now() + minutes * 60_000;
    await rounds.whenServing();
    if (previous !== undefined) await new Upgrade({ ...this.#stage, rounds }, previous).play();
    const kinds = shuffled(
      random,
      faults.filter((fault) => fault !== 'upgrade'),
    );
    for (let at = 0; at < kinds.length || performance.now() < endMs; at++) {
      const fault = kinds[at % kinds.length];
      if (fault === undefined) break;
      // Faults move leaders. Spreading them again makes the rounds comparable, but the balancer may undo it.
      if (!isShort) await clients.spreadRanges().catch((error: unknown) => print(String(error)));
      await rounds.whenServing();
      await rounds.run({ ...(await this.#prepare(fault)), name: fault });
      await withDeadline(
        'a schema change',
        Promise.all(this.#changes.map((each) => each.settle())),
      );
    }
  }

  async #prepare(fault: Exclude<NetworkScenarioFault, 'upgrade'>): Promise<UnnamedInjection> {
    const { cluster, network, random } = this.#stage;
    const layout = await this.#layout();
    const leader = layout.first.leader ?? 1;
    switch (fault) {
      case 'leader killed':
        return killing(cluster, leader);
      case 'leader stopped':
        return pausingWithReads(this.#stage, leader);
      case 'killed in schema change':
        return this.#interruptChange((id) => killing(cluster, id));
      case 'stopped in schema change':
        return this.#interruptChange((id) => pausing(cluster, id));
      case 'connections forgotten':
        return {
          words: 'all open connections between nodes dropped for good',
          kind: 'network',
          lost: [],
          holdMs: 0,
          begin: () => network.forgetConnections(),
          end: () => undefined,
        };
      default: {
        const partition = partitionOf(fault, layout, random, (id) => cluster.peerPortOf(id));
        const { words, dropped, cutOff, holdMs = HOLD_MS } = partition;
        return {
          words,
          kind: 'network',
          lost: cutOff,
          lostRanges: layout.ranges.flatMap((range, i) => (survives(range, cutOff) ? [] : i)),
          holdMs,
          begin: () => network.drop(dropped),
          end: () => network.heal(),
        };
      }
    }
  }

  async #layout(): Promise<Layout> {
    const { clients } = this.#stage;
    const [first] = await clients.ranges();
    const ranges = await clients.ranges('lists');
    if (first === undefined || ranges.length !== TABLE_RANGES)
      throw new Error(`the table has ${ranges.length} ranges instead of ${TABLE_RANGES}`);
    return { first, ranges };
  }

  /** Starts a schema change. The victim is its gateway, or in every fourth change the leader of the table's range. */
  async #interruptChange(faultOf: (id: number) => UnnamedInjection): Promise<UnnamedInjection> {
    const { cluster, clients, random } = this.#stage;
    const change = new SchemaChange(cluster, this.#changes.length, this.#problems);
    const [range] = await clients.ranges(await change.setUp());
    const leader = range?.leader ?? 1;
    const gateway = pick(random, without([leader]));
    const victim = this.#changes.length % 4 === 3 ? leader : gateway;
    this.#changes.push(change);
    const fault = faultOf(victim);
    const isRunning = await change.start(gateway);
    return {
      ...fault,
      words: `${fault.words} ${isRunning ? 'during' : 'after'} "${change.text}" through node ${gateway}`,
      begin: async () => {
        await fault.begin();
        change.repeat(pick(random, without([victim, gateway])));
      },
    };
  }
}
