/**
 * `npm run chaos` tests a cluster of real processes with real clients (the `pg` driver and pgbench). It kills and
 * pauses nodes, partitions the network, shifts clocks and breaks disks. It needs no privileges, and reports any fault
 * that this machine cannot produce.
 *
 * The exit code is 0 if the history is strictly serializable, no acknowledged write is lost, pgbench's balances agree,
 * and the majority has served during every fault, within the times of report.ts.
 */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import type { Random } from '../../base/env/env.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { startOnHosts } from '../hosts/host-cluster.ts';
import { HostNetwork } from '../hosts/host-network.ts';
import { startCapped } from '../support/memory-cap.ts';
import { MAIN, ProcessCluster } from '../support/process-cluster.ts';
import { releasedProgram } from '../support/released-program.ts';
import { Availability } from './availability.ts';
import { ChaosClients } from './clients.ts';
import { Endurance, backupFlags } from './endurance.ts';
import { FaultScenario } from './fault-scenario.ts';
import { FAULTS, LINK_FAULTS } from './faults.ts';
import { Machines } from './machines.ts';
import { MEMBER_FLAGS, MemberChanges } from './members.ts';
import { NETWORK_SCENARIO_FAULTS } from './network-faults.ts';
import { NetworkScenario } from './network.ts';
import type { Options } from './options.ts';
import { readOptions } from './options.ts';
import { Overload } from './overload/overload.ts';
import { inPrivateNetwork, withSmallSockets } from './private-network.ts';
import type { Stage } from './stage.ts';
import { PREVIOUS_RELEASE } from './upgrade.ts';

/** Old versions of the large values would otherwise fill the small disk. */
const SHORT_HISTORY = ['--history', '10'];

class Chaos {
  readonly #options: Options;
  readonly #dir: string;
  readonly #historyFile: string;
  readonly #random: Random;
  readonly #availability = new Availability();
  readonly #machines: Machines;

  constructor(options: Options) {
    this.#options = options;
    this.#dir = options.dir ?? fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-chaos-'));
    this.#historyFile = path.join(this.#dir, 'history.jsonl');
    this.#random = seededRandom(options.seed);
    fs.mkdirSync(this.#dir, { recursive: true });
    this.#machines = new Machines(this.#chosenOf(FAULTS), options.nodes, this.#dir);
  }

  async run(): Promise<number> {
    switch (this.#options.scenario) {
      case 'faults':
      case 'endurance':
        return this.#runFaults();
      case 'network':
        return this.#runNetwork();
      case 'overload':
        return this.#runOverload();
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
    const machines = this.#machines;
    const faults = this.#chosenOf(FAULTS);
    const isEndurance = this.#options.scenario === 'endurance';
    const cluster = await ProcessCluster.start({
      nodes: this.#options.nodes,
      flags: [
        ...SHORT_HISTORY,
        '--reads',
        this.#options.reads,
        ...(isEndurance ? backupFlags(this.#dir) : []),
      ],
      hasRelays: this.#chosenOf(LINK_FAULTS).length > 0 || faults.includes('leader frozen'),
      prepare: (node) => machines.prepare(node),
    });
    return this.#using(cluster, async (stage) => {
      const side = isEndurance ? new Endurance(stage, machines, this.#dir) : undefined;
      return this.#judge(
        await new FaultScenario(stage, this.#options, machines, side).play(faults),
      );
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

  async #runOverload(): Promise<number> {
    return this.#using(await startCapped(this.#options.nodes, SHORT_HISTORY), async ({ cluster }) =>
      this.#report(await new Overload(cluster, this.#options, print).play(), 'the node logs'),
    );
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
      for (const node of cluster.allNodes) this.#machines.keepLog(node, this.#dir);
      await cluster.stop();
      this.#machines.close();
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
    return this.#report(problems, 'the history and the node logs');
  }

  #report(problems: readonly string[], kept: string): number {
    for (const problem of problems) print(`WRONG: ${problem}`);
    print(`${kept} are in ${this.#dir}`);
    print(problems.length === 0 ? 'everything held' : 'something did not hold');
    return problems.length === 0 ? 0 : 1;
  }

  #chosenOf<T extends string>(known: readonly T[]): T[] {
    return this.#options.faults.flatMap((name) => known.filter((fault) => fault === name));
  }
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

const options = readOptions();
const play = (): Promise<number> => new Chaos(options).run();
if (options.scenario === 'network') process.exitCode = await inPrivateNetwork(play);
else if (options.scenario === 'overload' && !options.isShort)
  process.exitCode = await withSmallSockets(play);
else process.exitCode = await play();
// After a failure, some clients may still be retrying.
process.exit();
