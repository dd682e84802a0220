/**
 * Implements the public `Cluster` interface. A cluster has an initial image, the `ClusterRuntime` that runs its nodes,
 * and its forks. The nodes of a fork, or of a cluster that was reset, start lazily on first use. Cluster-wide
 * operations run one at a time, in call order.
 */
import { EPOCH_UNIX_MS, TICKS_PER_MS, TS_MAX } from '../../base/timestamp.ts';
import type { Random } from '../../base/env/env.ts';
import { checkGroups, checkNode, checkOptions, checkPort } from './checks.ts';
import { unixMsOfDate } from './date.ts';
import { intervalOf, millisecondsFrom } from './duration.ts';
import { EndpointPool } from './endpoint.ts';
import { imageNameOf, writeImage } from './image-file.ts';
import { realMs } from './real-time.ts';
import type { Image } from './cluster-runtime.ts';
import { ClusterRuntime } from './cluster-runtime.ts';
import { findRaces } from './races/find-races.ts';
import { RaceRecorder } from './races/recorder.ts';
import type {
  Cluster,
  DateTime,
  Duration,
  FindRacesOptions,
  ForkOptions,
  ImageFile,
  Race,
} from './types.ts';

/** The initial state of a cluster, to which `reset` returns. */
export interface Origin {
  readonly image: Image;
  readonly pace: 'real' | 'virtual';
  readonly random: Random;
  /** The cluster's wall clock at the real time `realMs`. */
  readonly wallMs: number;
  readonly realMs: number;
  readonly dateOffsetMs: number;
}

const CLOSED = 'the cluster is closed';
/** Upper limit of the wall clock: one year before HLC timestamps overflow. */
const WALL_MAX_MS = EPOCH_UNIX_MS + TS_MAX / TICKS_PER_MS - 365 * 86_400_000;

export class ClusterPool extends EndpointPool {
  readonly nodes: readonly number[];
  readonly #origin: Origin;
  readonly #onClose: () => void;
  readonly #forks = new Set<ClusterPool>();
  readonly #recorder = new RaceRecorder();
  readonly #byNode = new Map<number, EndpointPool>();
  /** The running nodes. Undefined until they are started. */
  #runtime: ClusterRuntime | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #closing: Promise<void> | undefined;

  constructor(origin: Origin, onClose: () => void = () => undefined) {
    super({ ensureRuntime: () => this.start(), checkOpen: () => this.#checkOpen() }, undefined);
    this.nodes = Object.freeze(origin.image.storages.map((_, i) => i + 1));
    this.#origin = origin;
    this.#onClose = onClose;
  }

  node(node: number): EndpointPool {
    this.#checkOpen();
    checkNode(node, this.nodes);
    const endpoint = this.#byNode.get(node) ?? this.#endpointOf(node);
    this.#byNode.set(node, endpoint);
    return endpoint;
  }

  start(): Promise<ClusterRuntime> {
    return this.#enqueue(() => this.#started());
  }

  /** Opens the chosen port, if any, and returns the cluster with its public type. Closes the cluster on failure. */
  async publish(port: number | undefined): Promise<Cluster> {
    try {
      if (port !== undefined) await this.listen(port);
    } catch (error) {
      await this.close();
      throw error;
    }
    return this as unknown as Cluster;
  }

  async fork(options: ForkOptions = {}): Promise<Cluster> {
    checkOptions(options, ['port', 'now']);
    const { port, now } = options;
    checkPort(port);
    const dateMs = now === undefined ? undefined : unixMsOfDate(now);
    const created = await this.#enqueue(async () => {
      const image = (await this.#runtime?.image()) ?? this.#origin.image;
      this.#checkOpen();
      const wallMs = this.#wallMs();
      const dateOffsetMs =
        dateMs === undefined ? (this.#runtime ?? this.#origin).dateOffsetMs : dateMs - wallMs;
      const origin = { ...this.#origin, image, wallMs, realMs: realMs(), dateOffsetMs };
      const fork: ClusterPool = new ClusterPool(origin, () => this.#forks.delete(fork));
      this.#forks.add(fork);
      return fork;
    });
    return created.publish(port);
  }

  async saveImage(target: ImageFile): Promise<void> {
    const name = imageNameOf(target);
    await this.#enqueue(async () => {
      const image = (await this.#runtime?.image()) ?? this.#origin.image;
      // Replay the logs here, so that the clusters that start from the file need not.
      const options = { ...this.#origin, pace: 'virtual', wallMs: this.#wallMs() } as const;
      const room = new ClusterRuntime(image, options);
      try {
        await room.open();
      } finally {
        room.close();
      }
      await writeImage(name, { image, wallMs: room.timeline.wallMs });
    });
  }

  reset(): Promise<void> {
    return this.#enqueue(() => this.#stop('the cluster has been reset'));
  }

  async partition(...groups: readonly (readonly number[])[]): Promise<void> {
    checkGroups(groups, this.nodes);
    const copies = groups.map((group) => [...group]);
    await this.#fault((room) => room.network.partition(copies));
  }

  heal(): Promise<void> {
    return this.#fault((room) => room.network.partition([]));
  }

  async crash(node: number): Promise<void> {
    checkNode(node, this.nodes);
    await this.#fault((room) => room.crash(node));
  }

  async restart(node: number): Promise<void> {
    checkNode(node, this.nodes);
    await this.#fault((room) => {
      room.crash(node);
      room.start(node);
    });
  }

  async advance(duration: Duration): Promise<void> {
    const interval = intervalOf(duration);
    await this.#withForks(async ({ timeline, dateOffsetMs }) => {
      const ms = millisecondsFrom(timeline.wallMs + dateOffsetMs, interval);
      if (timeline.wallMs + ms > WALL_MAX_MS) {
        throw new RangeError("the cluster's clock cannot advance beyond the year 2093");
      }
      await timeline.advance(ms);
    });
  }

  async setTime(now: DateTime): Promise<void> {
    const dateMs = unixMsOfDate(now);
    await this.#withForks((room) => void (room.dateOffsetMs = dateMs - room.timeline.wallMs));
  }

  async findRaces(work: () => unknown, options: FindRacesOptions = {}): Promise<Race[]> {
    this.#checkOpen();
    return findRaces(this.#recorder, work, options);
  }

  close(): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    const listeners = this.#endpoints().map((endpoint) => endpoint.closeListener());
    const forks = [...this.#forks].map((fork) => fork.close());
    this.#closing = Promise.all([...listeners, ...forks]).then(() => undefined);
    this.#stop(CLOSED);
    this.#onClose();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #endpointOf(node: number): EndpointPool {
    const host = { ensureRuntime: () => this.start(), checkOpen: () => this.#checkOpen() };
    return new EndpointPool(host, node);
  }

  #endpoints(): EndpointPool[] {
    return [this, ...this.#byNode.values()];
  }

  #checkOpen(): void {
    if (this.#closing !== undefined) throw new Error(CLOSED);
  }

  #wallMs(): number {
    const origin = this.#origin;
    const sinceMs = origin.pace === 'real' ? realMs() - origin.realMs : 0;
    return this.#runtime?.timeline.wallMs ?? origin.wallMs + sinceMs;
  }

  #enqueue<T>(act: () => T | Promise<T>): Promise<T> {
    const done = this.#last.then(() => {
      this.#checkOpen();
      return act();
    });
    this.#last = done.catch(() => undefined);
    return done;
  }

  async #started(): Promise<ClusterRuntime> {
    if (this.#runtime !== undefined) return this.#runtime;
    const { image, pace, dateOffsetMs, random } = this.#origin;
    const room = new ClusterRuntime(image, {
      pace,
      wallMs: this.#wallMs(),
      dateOffsetMs,
      random,
      observer: this.#recorder,
    });
    this.#runtime = room;
    await room.open();
    this.#checkOpen();
    for (const endpoint of this.#endpoints()) await endpoint.attach(room);
    return room;
  }

  #stop(why: string): void {
    for (const endpoint of this.#endpoints()) endpoint.detach(why);
    this.#runtime?.close();
    this.#runtime = undefined;
  }

  #fault(act: (room: ClusterRuntime) => void): Promise<void> {
    return this.#withForks(async (room, cluster) => {
      act(room);
      await room.settle();
      await Promise.all(cluster.#endpoints().map((endpoint) => endpoint.awaitDisconnects()));
    });
  }

  async #withForks(
    act: (room: ClusterRuntime, cluster: ClusterPool) => Promise<void> | undefined,
  ): Promise<void> {
    await this.#enqueue(async () => act(await this.#started(), this));
    for (const fork of [...this.#forks]) {
      await fork.#withForks(act).catch((error: unknown) => {
        if (fork.#closing === undefined) throw error;
      });
    }
  }
}
