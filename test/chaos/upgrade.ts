/**
 * The upgrade of the network scenario. The cluster starts on the previous release. Under load, it is upgraded node by
 * node, returns to the previous release, is upgraded again, and finalizes. Meanwhile nodes are killed and paused.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { PREVIOUS_VERSION, RELEASE_VERSION } from '../../base/version.ts';
import type { NodeStatus } from '../../src/app/admin/status.ts';
import type { HostNetwork } from '../hosts/host-network.ts';
import { Command } from '../support/command.ts';
import { MAIN } from '../support/process-cluster.ts';
import { commitOfRelease } from '../support/released-program.ts';
import { connect } from './clients.ts';
import { NODES, without } from './network-faults.ts';
import { killing, pausing } from './process-faults.ts';
import { pick, shuffled } from './random-choice.ts';
import type { Rounds } from './rounds.ts';
import type { Stage } from './stage.ts';

export const PREVIOUS_RELEASE = {
  commit: commitOfRelease(PREVIOUS_VERSION),
  version: PREVIOUS_VERSION,
};
export const UPGRADE_ROWS = [
  'upgrade: node shut down',
  'upgrade: node killed',
  'upgrade: node paused',
] as const;

const [SHUT_DOWN, KILLED, PAUSED] = UPGRADE_ROWS;
const HOLD_BACK = ['--auto-finalize', 'off'];
const DOWN_MS = 6000;
/** About the time that a node needs to start. */
const STARTUP_MS = 1500;
/** About the time that `quorate upgrade finalize` needs. */
const FINALIZE_MS = 600;

interface UpgradeStage extends Stage {
  readonly network: HostNetwork;
  readonly rounds: Rounds;
}

export class Upgrade {
  readonly #stage: UpgradeStage;
  readonly #previous: string;

  /** `previous` is the program that the nodes are running. */
  constructor(stage: UpgradeStage, previous: string) {
    this.#stage = stage;
    this.#previous = previous;
  }

  /** Throws if a step fails, or if the nodes report the wrong versions after it. */
  async play(): Promise<void> {
    const { version } = PREVIOUS_RELEASE;
    await this.#roll('upgrade', MAIN);
    await this.#expectVersions(RELEASE_VERSION, version);
    await this.#roll('return', this.#previous);
    await this.#expectVersions(version, version);
    await this.#roll('second upgrade', MAIN);
    await this.#expectVersions(RELEASE_VERSION, version);
    await this.#finalize();
    await this.#expectVersions(RELEASE_VERSION, RELEASE_VERSION);
  }

  /** Restarts each node with `program`. One is also killed during its first start, and one is paused halfway. */
  async #roll(step: string, program: string): Promise<void> {
    const { cluster, rounds, random } = this.#stage;
    for (const [i, id] of shuffled(random, NODES).entries()) {
      const isKilled = i % 2 === 1;
      const start = (): void => this.#start(id, program);
      const fault = killing(cluster, id, isKilled ? 'SIGKILL' : 'SIGTERM', start);
      const isStartKilled = i === 1;
      await rounds.run({
        ...fault,
        name: isKilled ? KILLED : SHUT_DOWN,
        words: `${fault.words} for the ${step}${isStartKilled ? ', and killed again while it starts' : ''}`,
        holdMs: DOWN_MS,
        begin: async () => {
          await fault.begin();
          if (!isStartKilled) return;
          start();
          await pause(random.int(0, STARTUP_MS));
          await cluster.kill(id);
        },
      });
      if (i === 2) await rounds.run({ ...pausing(cluster, pick(random, NODES)), name: PAUSED });
    }
  }

  /** The first attempt races with the kill of a node, and may fail. The second must succeed. */
  async #finalize(): Promise<void> {
    const { cluster, rounds, random } = this.#stage;
    const victim = pick(random, NODES);
    const finalize = (id: number): Command =>
      new Command(
        ['upgrade', 'finalize', '--data', cluster.node(id).dir],
        this.#stage.network.on(id),
      );
    const first = finalize(pick(random, NODES));
    await pause(random.int(0, FINALIZE_MS));
    const fault = killing(cluster, victim, 'SIGKILL', () => this.#start(victim, MAIN));
    const words = `${fault.words} during the finalization`;
    await rounds.run({ ...fault, name: KILLED, words, holdMs: DOWN_MS });
    await first.exit;
    const second = finalize(pick(random, without([victim])));
    if ((await second.exit) !== 0) throw new Error(`upgrade finalize: ${second.output}`);
  }

  #start(id: number, program: string): void {
    this.#stage.cluster.startNode(id, program, program === MAIN ? HOLD_BACK : []);
  }

  async #expectVersions(release: number, clusterVersion: number): Promise<void> {
    const { cluster, print } = this.#stage;
    const expected = `all nodes run version ${release}, and the cluster version is ${clusterVersion}`;
    await cluster.until(expected, async () => {
      const client = await connect(cluster);
      const { rows } = await client.query<{ status: NodeStatus | null }>('SHOW CLUSTER STATUS');
      await client.end();
      const agreeing = rows.filter(
        ({ status }) => status?.version === release && status.clusterVersion === clusterVersion,
      );
      return agreeing.length === NODES.length;
    });
    print(expected);
  }
}
