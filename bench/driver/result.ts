/**
 * The JSON result format of a benchmark run, which reports and `quorate bench compare` read. Times are in microseconds
 * unless a name specifies another unit. Counters and CPU times cover only the measurement window, without loading,
 * warm-up and checks.
 *
 * A result contains no individual operations and no table contents.
 */

/** The format version. It changes when a reader for the old format would misread a new document. */
export const RESULT_FORMAT = 'quorate-bench/2';

export interface RunResult {
  readonly format: typeof RESULT_FORMAT;
  /** Start time of the run, in ISO 8601 and UTC. */
  readonly date: string;
  readonly machine: Machine;
  readonly build: Build;
  /** The command-line arguments, without the program name. */
  readonly command: readonly string[];
  /** Settings of the whole run, such as the node settings and how the cluster was started. */
  readonly settings: Settings;
  readonly measurements: readonly Measurement[];
}

export type Settings = Readonly<Record<string, string | number | boolean>>;

export interface Machine {
  readonly cpus: number;
  readonly cpuModel: string;
  readonly memoryBytes: number;
  /** Name and release of the operating system. */
  readonly os: string;
  /** Node.js version of the load driver, such as `v26.15.1`. */
  readonly node: string;
}

export interface Build {
  /** The version in package.json. */
  readonly version: string;
  /** The Git commit, with `-dirty` if the tree had uncommitted changes. Undefined outside a Git checkout. */
  readonly commit?: string | undefined;
}

/**
 * One run of one workload on one target. Measurements with equal `workload`, `parameters` and `target` are repetitions,
 * and differ in `repetition`.
 */
export interface Measurement {
  readonly workload: string;
  /**
   * The chosen parameters, such as rows, bytes, clients, rate and sweep values. They are part of the measurement's
   * identity.
   */
  readonly parameters: Settings;
  readonly target: string;
  /** The repetition number, starting at 1. */
  readonly repetition: number;
  /** A closed loop starts a client's operation when its previous one ends. An open loop starts them at a given rate. */
  readonly mode: 'closed' | 'open';
  readonly clients: number;
  /** The requested operations per second. Open loop only. */
  readonly rate?: number | undefined;
  /** Actual length of the measurement window, in seconds. */
  readonly seconds: number;
  /** Set if one operation consists of several statements or rows. */
  readonly units?: Units | undefined;
  /** Number of operations that succeeded in the window. `throughput` is this number per second. */
  readonly operations: number;
  readonly throughput: number;
  /**
   * Latency by kind of operation. A closed loop measures from the start of the operation. An open loop measures from
   * when the operation was due, which includes waiting for a free client and avoids coordinated omission.
   */
  readonly latency: Readonly<Record<string, Distribution>>;
  /** Latency from the actual start of each operation, by kind, as a closed loop would report it. Open loop only. */
  readonly serviceTime?: Readonly<Record<string, Distribution>> | undefined;
  /** Number of operations that were due but unfinished when the window ended. Open loop only. */
  readonly backlog?: number | undefined;
  /** Failed operations in the window, by SQLSTATE. 08006 means that the connection was lost. */
  readonly errors: Readonly<Record<string, number>>;
  /** Failed tries in the window that were retried, by SQLSTATE. Empty unless retries were enabled. */
  readonly retries: Readonly<Record<string, number>>;
  /** Violations found by the data check after the run. Empty if the check passed. */
  readonly violations: readonly string[];
  readonly driver: DriverUsage;
  readonly nodes: readonly NodeUsage[];
}

export interface Units {
  /** Plural name of the unit, such as `rows`. */
  readonly name: string;
  readonly perOperation: number;
}

export interface Distribution {
  readonly count: number;
  readonly mean: number;
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
  /** The full distribution from `Histogram.export` of `node:perf_hooks`, deflated and in base64. */
  readonly histogram: string;
}

/**
 * The load driver's own resource usage in the window. It matters because the driver shares the machine with the
 * database.
 */
export interface DriverUsage {
  readonly cpuSeconds: number;
  /** The longest stall of the driver's event loop. The measured latencies include such stalls. */
  readonly stallMax: number;
  /**
   * How late operations started because of timer resolution, although a client was idle. `latency` includes this delay.
   * Open loop only.
   */
  readonly startDelay?: Distribution | undefined;
}

export interface NodeUsage {
  /** The node's name, such as `node 1`, `primary` or `standby 2`. */
  readonly name: string;
  /** User and system CPU time of the node's processes. Undefined if the operating system does not report it. */
  readonly cpuSeconds?: number | undefined;
  /** The part of `cpuSeconds` that a Quorate node spent in its main thread. */
  readonly mainThreadSeconds?: number | undefined;
  /** Peak resident memory, sampled about once a second. */
  readonly rssMaxBytes?: number | undefined;
  /** The increase of each counter that the node publishes. Empty if it publishes none. */
  readonly counters: Readonly<Record<string, number>>;
  /** Garbage collection pauses in the window. Undefined if the node does not report them. */
  readonly gc?: GcUsage | undefined;
  /** Gauges, such as sizes and maxima, as of the end of the window. */
  readonly gauges: Readonly<Record<string, number>>;
}

/** Garbage collection pauses, during which the node did no other work. */
export interface GcUsage {
  readonly pauses: number;
  readonly ms: number;
  readonly longestMs: number;
}
