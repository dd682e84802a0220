/**
 * The interface between the load driver and the system under test. A `Target` provides sessions and reports its
 * resource usage, and `measure` (measure.ts) runs a workload against it. cluster.ts implements it for Quorate, and
 * bench/peers for other databases.
 */
import type { Session, Workload } from '../workload.ts';
import type { Measurement, NodeUsage, Settings, Units } from './result.ts';
import type { ConnectOptions } from '../../src/app/client/login.ts';

/** A session with the extra state that the driver needs to clean it up and close it. */
export interface DriverSession extends Session {
  /** True if the last response left a transaction block open. The driver then rolls it back. */
  readonly isInTransaction: boolean;
  /** True if the connection is closed. The driver then reconnects. */
  readonly isClosed: boolean;
  /** Closes the connection. A call in progress rejects with 08006, and its outcome is unknown. */
  close(): void;
}

/** A node's resource usage and counters, cumulative since its processes started. Missing values are unknown. */
export interface Observation extends Omit<NodeUsage, 'rssMaxBytes' | 'gc'> {
  /** The process whose resident memory is sampled. */
  readonly pid?: number | undefined;
  readonly rssBytes?: number | undefined;
  readonly pauses?: Pauses | undefined;
}

/** Garbage collection pauses, as `GET /status` reports them. */
export interface Pauses {
  readonly uptimeMs: number;
  readonly gcLongest: readonly { readonly endedMs: number; readonly ms: number }[];
}

/** Connection parameters of a server that speaks the PostgreSQL protocol. */
export interface Endpoint extends ConnectOptions {
  /** Session settings in the format of PostgreSQL's `options` parameter, such as `-c work_mem=64MB`. */
  readonly options?: string | undefined;
  /** The `PG*` variables with which pgbench logs in with the same password and TLS settings. */
  readonly environment?: Readonly<Record<string, string>>;
}

export interface Target {
  readonly name: string;
  /**
   * One endpoint per node, for external tools such as pgbench. Empty if the target does not speak the PostgreSQL
   * protocol.
   */
  readonly endpoints: readonly Endpoint[];
  /** Connects client number `index`. The clients are spread evenly over the nodes. Rejects with a `SqlFailure`. */
  connect(index: number): Promise<DriverSession>;
  /**
   * Returns one observation per node, always in the same order. It never rejects, and omits values that are
   * unavailable.
   */
  observe(): Promise<readonly Observation[]>;
}

export interface MeasureOptions {
  readonly clients: number;
  /** Number of connections that the clients share through pipelining. If undefined, each client has its own. */
  readonly connections?: number | undefined;
  readonly warmUpSeconds: number;
  /** Length of the measured window. */
  readonly seconds: number;
  /** If set, there is no warm-up, and the window ends when each client has run this many operations. */
  readonly operationsEach?: number | undefined;
  /** Total operations per second for an open loop. Undefined selects a closed loop. */
  readonly rate?: number | undefined;
  /** Maximum retries of an operation that failed with 40001, 40P01 or 40003. The default is 0. */
  readonly retriesMax?: number | undefined;
  /** Seed of the clients' random numbers, 1 by default. It increases by one with each repetition. */
  readonly seed?: number | undefined;
  /** The repetition number, starting at 1. The default is 1. */
  readonly repetition?: number | undefined;
  /** Copied into the measurement's parameters, along with `clients` and `rate`. */
  readonly parameters?: Settings | undefined;
  readonly units?: Units | undefined;
  /** Set it to false to reuse the tables from an earlier call with the same workload object. The default is true. */
  readonly isLoading?: boolean | undefined;
  /** Set it to false to leave the data check to a later call. The default is true. */
  readonly isChecking?: boolean | undefined;
}

/**
 * Loads the data, warms up, measures, stops the clients and checks the data. Rejects if it cannot load, connect or run
 * the check.
 */
export type Measure = (
  target: Target,
  workload: Workload,
  options: MeasureOptions,
) => Promise<Measurement>;
