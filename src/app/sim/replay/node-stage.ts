/**
 * Runs three complete nodes and named SQL clients for a teaching scenario. Virtual time passes only while the scenario
 * waits for something. `narrate` records the current state as a replay step.
 */
import { assert, must } from '../../../../base/assert.ts';
import type { ClusterSnapshot, ReplicaDetail } from '../../console/cluster-snapshot.ts';
import type { StateTable, ReplayStep } from '../../console/replay.ts';
import { SimClient } from '../client.ts';
import { EmbeddedCluster } from '../cluster.ts';
import { CALM_LINKS } from '../switch.ts';
import { SimWorld } from '../world.ts';
import { ClusterSnapshotter } from './cluster-snapshotter.ts';
import { Transcript, describeAnswer } from './transcript.ts';

interface StageRange {
  /** Display name that describes the rows in the range. */
  readonly name: string;
  readonly leader: number;
}

interface Actor {
  /** Sends a statement without advancing virtual time. */
  send(text: string): void;
  /** Advances virtual time until the answer arrives. */
  answered(): Promise<string>;
  ask(text: string): Promise<string>;
}

const MESSAGE_MS = 10;
const WAIT_TIMEOUT_MS = 30_000;
/**
 * Time to wait after the leadership transfers. A new leader's HLC may start ahead, and the wall clocks need to catch
 * up.
 */
const CALM_MS = 3000;

export class NodeStage {
  readonly steps: ReplayStep[] = [];
  readonly #ranges: readonly number[];
  readonly #names: readonly string[];
  readonly #cluster: EmbeddedCluster;
  readonly #snapshotter: ClusterSnapshotter;
  readonly #transcript: Transcript;
  /** The stage's own client, used for setup and by `show`. It is connected to node 3. */
  readonly #setupClient: SimClient;
  #shown: StateTable[] = [];
  readonly #beganAtMs: number;
  /** Index of each range's last entry before the scenario began, by range id. Earlier entries are not shown. */
  readonly #firstShown: ReadonlyMap<number, number>;

  /**
   * Starts the cluster and runs the `setUp` statements. `ranges` gives the names and leaders of the resulting ranges 1,
   * 2 and so on.
   */
  static async start(setUp: readonly string[], ranges: readonly StageRange[]): Promise<NodeStage> {
    const world = new SimWorld(1);
    // The stories show votes that reach the coordinator only after they are committed.
    const settings = { shortcutsOff: ['early-reply'] } as const;
    const cluster = new EmbeddedCluster(world, { size: 3, settings });
    await cluster.start();
    const client = await world.settle(SimClient.connect(world, cluster, 3));
    for (const text of setUp) await world.settle(client.query(text));
    await world.run(1000);
    for (const [i, { leader }] of ranges.entries()) {
      await world.settle(client.query(`ALTER RANGE ${i + 1} TRANSFER LEADER TO ${leader}`));
    }
    await world.run(CALM_MS);
    cluster.net.faults = { ...CALM_LINKS, delayMinMs: MESSAGE_MS, delayMaxMs: MESSAGE_MS };
    return new NodeStage(cluster, ranges, client);
  }

  private constructor(cluster: EmbeddedCluster, ranges: readonly StageRange[], own: SimClient) {
    this.#setupClient = own;
    this.#ranges = ranges.map((_, i) => i + 1);
    this.#names = ranges.map(({ name }) => name);
    this.#cluster = cluster;
    this.#snapshotter = new ClusterSnapshotter(cluster);
    this.#transcript = new Transcript(cluster);
    this.#beganAtMs = cluster.world.nowMs;
    const briefs = this.#snapshotter.take(this.#ranges, MESSAGE_MS).ranges;
    this.#firstShown = new Map(briefs.map(({ id, lastIndex }) => [id, lastIndex]));
  }

  get nowMs(): number {
    return this.#cluster.world.nowMs - this.#beganAtMs;
  }

  narrate(caption: string, mark?: ReplayStep['mark']): void {
    const boards = [...this.#shown, this.#transcript.board()];
    this.steps.push({
      caption,
      mark,
      atMs: Math.round(this.nowMs),
      picture: this.#snapshot(),
      boards,
    });
  }

  fault(caption: string): void {
    this.narrate(caption, 'fault');
  }

  /** Runs `query` once and shows its rows in all later steps. */
  async show(title: string, query: string): Promise<void> {
    const { columns = [], rows } = must(
      (await this.#cluster.world.settle(this.#setupClient.execute(query)))[0],
    );
    const texts = rows.map((row) => row.map((value) => value ?? ''));
    this.#shown = [{ title, columns: columns.map(({ name }) => name), rows: texts }];
  }

  #snapshot(): ClusterSnapshot {
    const snapshot = this.#snapshotter.take(this.#ranges, MESSAGE_MS);
    const named = <Range extends { id: number }>(range: Range): Range => {
      return { ...range, name: this.#names[range.id - 1] };
    };
    const details = snapshot.details.map((range) => {
      const first = this.#firstShown.get(range.id) ?? 0;
      const replicas = range.replicas.map((replica) => {
        return { ...replica, log: replica.log.filter(({ index }) => index >= first) };
      });
      return { ...named(range), replicas };
    });
    return { ...snapshot, ranges: snapshot.ranges.map(named), details, sentences: [] };
  }

  async client(name: string, node: number): Promise<Actor> {
    const { world } = this.#cluster;
    const client = await world.settle(SimClient.connect(world, this.#cluster, node));
    this.#transcript.names.set(client, name);
    let answer: string | undefined;
    const send = (text: string): void => {
      answer = undefined;
      const outcome = client.execute(text).catch((error: unknown) => error as Error);
      void outcome.then((each) => (answer = describeAnswer(each)));
    };
    const answered = async (): Promise<string> => {
      await this.until(() => answer !== undefined);
      return must(answer);
    };
    const ask = (text: string): Promise<string> => {
      send(text);
      return answered();
    };
    return { send, answered, ask };
  }

  /* ---------- time ---------- */

  async pass(ms: number): Promise<void> {
    await this.#cluster.world.run(ms);
  }

  async until(isSo: () => boolean): Promise<void> {
    assert(
      await this.#cluster.world.run(WAIT_TIMEOUT_MS, isSo),
      'the scenario did not reach the state that it waits for',
    );
  }

  /* ---------- observing state ---------- */

  replica(node: number, range: number): ReplicaDetail {
    const { replicas } = must(this.#snapshot().details.find(({ id }) => id === range));
    return must(replicas.find((each) => each.node === node));
  }

  /**
   * Returns the state of the replica's last entry whose label starts with `words`. Entries from before the scenario are
   * ignored.
   */
  entry(node: number, range: number, words: string): 'none' | 'written' | 'committed' {
    const { log, commitIndex } = this.replica(node, range);
    const entry = log.slice(1).findLast((each) => each.words.startsWith(words));
    if (entry === undefined) return 'none';
    return entry.index <= commitIndex ? 'committed' : 'written';
  }

  /* ---------- faults ---------- */

  cut(a: number, b: number): void {
    const [one, other] = [this.#cluster.at(a).id, this.#cluster.at(b).id];
    this.#cluster.net.cut(one, other);
    this.#cluster.net.cut(other, one);
  }

  heal(): void {
    this.#cluster.net.heal();
  }

  kill(id: number): void {
    this.#snapshot();
    this.#cluster.crash(id);
  }

  pause(id: number): void {
    this.#cluster.at(id).process?.pause();
  }

  resume(id: number): void {
    this.#cluster.at(id).process?.resume();
  }
}
