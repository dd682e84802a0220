/**
 * The default scenario of `npm run chaos`. The list-append clients, pgbench and writers of large values test safety,
 * while the probes measure what each fault does to the other nodes.
 */
import { withDeadline } from '../support/process-cluster.ts';
import { DocumentLoad } from './documents.ts';
import type { Fault } from './faults.ts';
import { FAULTS, injectionsOf } from './faults.ts';
import type { Machines } from './machines.ts';
import type { Options } from './options.ts';
import { PgbenchLoad } from './pgbench-load.ts';
import { Probes } from './probes.ts';
import { pick, shuffled } from './random-choice.ts';
import { failoversOf, lineOf, problemsOf, tableOf } from './report.ts';
import { Rounds } from './rounds.ts';
import type { Stage } from './stage.ts';

/** The probes' interval grows with the cluster, so that their load stays the same. */
const PROBE_MS_PER_NODE = 100;
const SHORT_PROBE_MS = 1500;

/** More work that runs beside the faults. */
export interface SideWork {
  /** No fault may hit this node. */
  readonly spared: number;
  start(): Promise<void>;
  betweenFaults(): Promise<void>;
  /** Runs after the other clients have stopped. Returns the violations found. */
  finish(): Promise<readonly string[]>;
}

export class FaultScenario {
  readonly #stage: Stage;
  readonly #options: Options;
  readonly #machines: Machines;
  readonly #side: SideWork | undefined;

  constructor(stage: Stage, options: Options, machines: Machines, side?: SideWork) {
    this.#stage = stage;
    this.#options = options;
    this.#machines = machines;
    this.#side = side;
  }

  /** Runs the faults in turn, prints their measurements, and returns the violations found. */
  async play(faults: readonly Fault[]): Promise<readonly string[]> {
    const { cluster, clients, print } = this.#stage;
    const { hasPgbench, thinkMs, replicas, isShort } = this.#options;
    const pgbench = hasPgbench ? new PgbenchLoad(cluster) : undefined;
    const documents = new DocumentLoad(cluster, thinkMs);
    await clients.setUp();
    await pgbench?.setUp();
    await documents.setUp();
    await clients.spreadRanges(replicas);
    await this.#side?.start();
    for (const load of [clients, pgbench, documents]) load?.start();

    const problems: string[] = [];
    const probeMs = isShort ? SHORT_PROBE_MS : PROBE_MS_PER_NODE * cluster.nodes.length;
    const probes = new Probes(cluster, probeMs);
    const rounds = new Rounds(probes, isShort, (round) => {
      print(`${new Date().toISOString().slice(11, 19)} ${lineOf(round)}`);
      problems.push(...problemsOf(round, isShort));
    });
    // After a failure, the history and the rounds so far are still worth checking.
    const note = (error: unknown): void => void problems.push(String(error));
    await this.#inject(rounds, faults).catch(note);
    probes.stop();
    await pgbench?.stop();
    await withDeadline('the final reads', clients.stop()).catch(note);
    await this.#audit(documents, pgbench, problems).catch(note);
    print(tableOf(FAULTS, rounds.all, probeMs));
    for (const { line, isMet } of isShort ? [] : failoversOf(rounds.all)) {
      print(line);
      if (!isMet) problems.push(line);
    }
    return [...new Set([...problems, ...clients.surprises, ...probes.surprises])];
  }

  async #audit(
    documents: DocumentLoad,
    pgbench: PgbenchLoad | undefined,
    problems: string[],
  ): Promise<void> {
    const { print } = this.#stage;
    const written = await withDeadline('the last documents', documents.stop());
    problems.push(...written.problems);
    print(`documents: ${written.writes} writes`);
    const audit = await pgbench?.audit();
    if (audit !== undefined) print(`pgbench: ${audit.transfers} transactions`);
    if (audit?.problem !== undefined) problems.push(audit.problem);
    problems.push(...((await this.#side?.finish()) ?? []));
  }

  async #inject(rounds: Rounds, faults: readonly Fault[]): Promise<void> {
    const { cluster, clients, random, print } = this.#stage;
    const machines = this.#machines;
    const endMs = performance.now() + this.#options.minutes * 60_000;
    for (const fault of faults)
      if (!machines.canProduce(fault))
        print(`skipping the fault "${fault}", which this machine cannot produce`);
    const kinds = shuffled(random, faults).filter((fault) => machines.canProduce(fault));
    const victims = cluster.nodes.map(({ id }) => id).filter((id) => id !== this.#side?.spared);
    for (let at = 0; at < kinds.length || performance.now() < endMs; at++) {
      const fault = kinds[at % kinds.length];
      if (fault === undefined) break;
      await this.#side?.betweenFaults();
      await rounds.whenServing();
      // Faults move leaders. Spreading them again makes the rounds comparable.
      await clients
        .spreadRanges(undefined, machines.aheadInTime())
        .catch((error: unknown) => print(String(error)));
      const leaders = (await clients.ranges('lists')).map(({ leader }) => leader);
      const leading = victims.filter((id) => leaders.includes(id));
      const leader = pick(random, leading.length > 0 ? leading : victims);
      const room = { ...this.#stage, machines, victims, leader };
      for (const injection of await injectionsOf(fault, room)) {
        await rounds.whenServing();
        await rounds.run({ ...injection, name: fault });
      }
    }
  }
}
