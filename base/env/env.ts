/**
 * The ports through which all code below the composition root accesses time, randomness, timers, the network and
 * logging. The real implementations are in `base/env/node`, and the simulated ones in `src/app/sim`. The disk has
 * two separate ports: `Disk` (disk.ts) and `Engine` (under `storage`).
 */
import type { Counters } from '../counters.ts';
import type { NodeId } from '../ids.ts';
import type { RunQueue } from '../run-queue.ts';
import type { ResponsiveClock } from '../responsive-clock.ts';

export interface Clock {
  /** Returns fractional Unix milliseconds. The wall clock may jump forward or backward. */
  wallMs(): number;
  /**
   * Returns fractional milliseconds since an arbitrary moment. This clock never goes backward, and may stand still
   * while the machine is suspended.
   */
  monotonicMs(): number;
  /**
   * Like `monotonicMs`, but also advances while the machine is suspended. Comparing the two detects a suspension
   * (LEASE-4).
   */
  bootMs(): number;
  /** Grows by the duration of each suspension, to within a second. Setting the wall clock never changes it. */
  suspendedMs?(): number;
  /** Measures time slices instead of `monotonicMs`. A clock that stands still during computation must provide it. */
  workMs?(): number;
  /** The CPU time that the event loop's thread has used. */
  cpuMs?(): number;
}

export interface Random {
  /** Returns a uniformly distributed number in [0, 1). */
  next(): number;
  /** Returns a uniformly distributed integer from `min` to `max`, inclusive. */
  int(min: number, max: number): number;
  /** Returns random bytes, which are cryptographically strong in production and seeded in simulation. */
  bytes(count: number): Uint8Array;
}

export interface Timer {
  cancel(): void;
}

export interface Scheduler {
  /** Runs `fn` once after at least `delayMs`. Does not keep the process alive. */
  after(delayMs: number, fn: () => void): Timer;
  /**
   * Runs `fn` after the I/O of this event-loop iteration has been handled, like `setImmediate`. Use it to batch work.
   */
  defer(fn: () => void): void;
  /**
   * Runs `fn` after all tasks deferred in this event-loop iteration. Use it to send the iteration's output in one
   * batch.
   */
  deferLast(fn: () => void): void;
  /** The queue that all long work on this event loop shares. A simulated loop has none, because its tasks take no time. */
  readonly runQueue?: RunQueue;
  /** True if a long iteration cannot make a node miss a deadline. Requests then need no admission control. */
  readonly isPunctual?: boolean;
  /** Resolves after `delayMs`, or rejects with the signal's reason if it is aborted. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>;
}

/**
 * Best-effort delivery of frames between nodes. A frame may be lost, for example if the connection breaks or the peer's
 * queue is full. In simulation it may also be delayed, duplicated or reordered, but it is never corrupted. The receiver
 * owns the frame's memory.
 */
export interface Network {
  /** Starts listening and connecting to peers. `onFrame` is called synchronously, once per frame. */
  start(handlers: NetworkHandlers): Promise<void>;
  /**
   * Sends a frame without blocking. The frame is dropped if the peer is not connected or its send queue is full. The
   * caller must not modify the frame afterward.
   */
  send(to: NodeId, frame: Uint8Array): void;
  /** Sets the cluster's members, including this node. Called before `start` and after every membership change. */
  setPeers?(membership: PeerMembership): void;
  /** Disconnects and refuses peers of releases below `version`. Called before `start` and after every rise. */
  setClusterVersion?(version: number): void;
  stop(): Promise<void>;
}

/** The part of the membership record that the network needs. */
export interface PeerMembership {
  readonly version: number;
  readonly nodes: readonly {
    readonly id: NodeId;
    readonly host: string;
    readonly peerPort: number;
  }[];
  /** The next node id to be assigned. A lower id that is not in `nodes` belongs to a removed node. */
  readonly nextId: number;
}

/**
 * Extra information that a node sends in its connection handshake, besides its id. A network without connections does
 * not use it.
 */
export interface Introduction {
  /** Returns this node's introduction: a single line of at most a few hundred characters. */
  own(): string;
  /**
   * Checks a peer's introduction. Returns the reason for rejecting the peer, worded to make sense in both nodes' logs,
   * or undefined to accept it.
   */
  refusalOf(peer: NodeId, text: string): string | undefined;
}

export interface NetworkHandlers {
  readonly introduction: Introduction;
  onFrame(from: NodeId, frame: Uint8Array): void;
  /** Called when a connection to the peer is lost. Outstanding requests to that peer will get no response. */
  onPeerDown(peer: NodeId): void;
  onPeerUp(peer: NodeId): void;
}

export type LogFields = Readonly<Record<string, unknown>>;

/** Structured logging: an event name plus fields. Never log user data. */
export interface Logger {
  debug(fields: LogFields, event: string): void;
  info(fields: LogFields, event: string): void;
  warn(fields: LogFields, event: string): void;
  error(fields: LogFields, event: string): void;
  child(fields: LogFields): Logger;
}

export interface Env {
  readonly clock: Clock;
  /** The clock for timeouts that judge a peer. It leaves out this node's own stalls. */
  readonly responsive: ResponsiveClock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly log: Logger;
  readonly counters: Counters;
}
