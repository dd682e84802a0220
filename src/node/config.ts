/**
 * What a node is told at its first start, and finds again at every later one: `node.json` in its data directory. Ports
 * and hosts may change between starts.
 */
import { QuorateError } from '../base/errors.ts';
import type { Roster } from '../../cluster/membership/roster.ts';
import { decodeCheckedJson, encodeCheckedJson } from './checked-json.ts';
import type { MemoryShares } from './memory-shares.ts';
import { DEFAULT_MEMORY_BYTES, sharesOf } from './memory-shares.ts';

/**
 * Of everything in a node's directory, states of ranges and log entries included: to be raised with every change that the
 * release before would misread. What older ones wrote is read.
 */
const FORMAT = 2;
/** Until its members change, or a replica moves. */
const FOUNDING_FORMAT = 1;

export interface MemberConfig {
  readonly id: number;
  readonly host: string;
  readonly peerPort: number;
}

export interface NodeConfig {
  readonly nodeId: number;
  /** Peers of another cluster are refused. */
  readonly clusterId: string;
  readonly host: string;
  readonly sqlPort: number;
  readonly httpPort: number;
  readonly peerPort: number;
  /** Those with which the cluster was born. */
  readonly members: readonly MemberConfig[];
  /** The newest that this node has heard of; undefined: the founders'. */
  readonly roster?: Roster | undefined;
  readonly settings: NodeSettings;
}

/** The shares follow from the budget at every start; only the budget is written down. */
export interface NodeSettings extends MemoryShares {
  /**
   * The budget set by `--memory`. If undefined, `containerBytes` applies, or else the default budget with V8's own heap
   * limit.
   */
  readonly memoryBytes?: number | undefined;
  /** The budget that follows from the container's memory limit. Not saved. */
  readonly containerBytes?: number | undefined;
  /** Entries in one append, and of a range in one sync of the log, at most; 1 switches batching off. */
  readonly raftBatch: number;
  /** Appends out to one follower; 1 switches pipelining off. */
  readonly raftPipeline: number;
  /** Off: the log writes and syncs for each range apart. */
  readonly groupCommit: boolean;
  /** Off: this node analyzes no table unasked. */
  readonly autovacuum: boolean;
  /** Off: a node whose data is damaged ends, and waits for `quorate rebuild`. */
  readonly selfRepair: boolean;
  /** What the console's prompt wants of local clients beyond the rules. Missing: `password`, in a demo `trust`. */
  readonly consoleSql?: 'password' | 'trust' | 'off';
  /** 'lease': latest reads under the leader's lease; 'quorum': every read is a snapshot read. */
  readonly reads: 'lease' | 'quorum';
  readonly connectionsMax: number;
  /** Where it listens for SQL clients (listen-addresses.ts); undefined: at its host. */
  readonly listen?: readonly string[] | undefined;
  /** The rules for SQL clients; undefined: `hba.conf` in the directory, or else those that are built in. */
  readonly hbaFile?: string | undefined;
  /** SQL clients of other machines may come without TLS, or without a password where a rule says so. */
  readonly isNetworkInsecure: boolean;
  /** Size of the log's preallocated files. */
  readonly logSegmentBytes: number;
  /** Over how long a full memory table is written at least, when nothing presses. */
  readonly checkpointSpreadMs: number;
  /** So many waits for row locks of a table within a second have changes of its rows deferred until the commit (TXN-17). */
  readonly deferAfterWaits: number;
  /** How long versions that have been replaced are kept: a transaction may read at a snapshot of this age. */
  readonly retentionMs: number;
  /** How long they are kept though no open transaction reads them, for those who ask for the past. */
  readonly historyMs: number;
  /** A range that has had no new entry for so long goes quiet (LEASE-6). */
  readonly quietAfterMs: number;
  /** The directory of its certificates, absolute; undefined: it has none, and nodes speak in the clear. */
  readonly certs?: string | undefined;
  /** Where the node is (src/kv/locality.ts); undefined: nobody has said so. */
  readonly locality?: string | undefined;
  /** A node's wall clock is believed up to this far ahead of the others' (CLOCK-4). */
  readonly maxClockAheadMs: number;
  /** Off: this node splits and merges no range unasked. */
  readonly autoSplit: boolean;
  /** A range with more in its rows is split. */
  readonly rangeBytes: number;
  /** Requests a second from which a range, or a node, is busy. */
  readonly busyRequests: number;
  /** Small neighbours are merged when they have had next to no requests for so long. */
  readonly mergeAfterMs: number;
  /** The replicas of a node that nobody has heard for so long are made anew on others. */
  readonly deadAfterMs: number;
}

/** What `on` means, and as good as no limit. */
export const RAFT_BATCH_MAX = 4096;
export const RAFT_PIPELINE_MAX = 1024;

/** As `deferAfterWaits`: changes of rows are never deferred. */
export const DEFER_NEVER = Number.MAX_SAFE_INTEGER;

export const DEFAULT_SETTINGS: NodeSettings = {
  ...sharesOf(DEFAULT_MEMORY_BYTES),
  raftBatch: RAFT_BATCH_MAX,
  raftPipeline: 64,
  groupCommit: true,
  autovacuum: true,
  selfRepair: true,
  reads: 'lease',
  connectionsMax: 1000,
  isNetworkInsecure: false,
  logSegmentBytes: 64 << 20,
  checkpointSpreadMs: 40_000,
  deferAfterWaits: 16,
  retentionMs: 3_600_000,
  historyMs: 600_000,
  quietAfterMs: 3000,
  maxClockAheadMs: 500,
  autoSplit: true,
  rangeBytes: 64 << 20,
  busyRequests: 1000,
  mergeAfterMs: 300_000,
  deadAfterMs: 300_000,
};

export class ConfigError extends QuorateError<'config'> {
  override readonly name = 'ConfigError';

  constructor(message: string) {
    super('config', message);
  }
}

export function encodeConfig(config: NodeConfig): string {
  const derived = new Set([...Object.keys(sharesOf(DEFAULT_MEMORY_BYTES)), 'containerBytes']);
  const settings = Object.entries(config.settings).filter(([name]) => !derived.has(name));
  const format = config.roster === undefined ? FOUNDING_FORMAT : FORMAT;
  const written = { format, ...config, settings: Object.fromEntries(settings) };
  return encodeCheckedJson(written, 2);
}

export function decodeConfig(text: string, file: string): NodeConfig {
  let value: unknown;
  try {
    value = decodeCheckedJson(text);
  } catch {
    throw new ConfigError(`${file} is not JSON`);
  }
  if (value === undefined) {
    throw new ConfigError(
      `${file} is damaged: its checksum is another; if you have edited it, take the line "checksum" out`,
    );
  }
  const { format = FORMAT, ...config } = value as Partial<NodeConfig> & { format?: number };
  if (format > FORMAT) {
    throw new ConfigError(
      `${file} was written by a newer version (format ${format}; this one knows ${FORMAT}): start that one`,
    );
  }
  const isValid =
    isPort(config.sqlPort) &&
    isPort(config.httpPort) &&
    isPort(config.peerPort) &&
    Number.isSafeInteger(config.nodeId) &&
    typeof config.clusterId === 'string' &&
    typeof config.host === 'string' &&
    Array.isArray(config.members);
  if (!isValid) throw new ConfigError(`${file} is not the configuration of a node`);
  const shares = sharesOf(config.settings?.memoryBytes ?? DEFAULT_MEMORY_BYTES);
  const settings = { ...DEFAULT_SETTINGS, ...config.settings, ...shares };
  return { ...(config as NodeConfig), settings };
}

/** `1=127.0.0.1:7532,2=127.0.0.1:7533`: the members of a new cluster. */
export function parseMembers(text: string): MemberConfig[] {
  const members = text.split(',').map((part) => {
    const match = /^(\d+)=(.+):(\d+)$/.exec(part.trim());
    const id = Number(match?.[1]);
    const peerPort = Number(match?.[3]);
    const host = match?.[2];
    if (host === undefined || !(id > 0) || !isPort(peerPort)) {
      throw new ConfigError(`"${part}" is not ID=HOST:PORT`);
    }
    return { id, host, peerPort };
  });
  const ids = new Set(members.map((member) => member.id));
  if (ids.size !== members.length) throw new ConfigError('two members have the same id');
  if (members.length > MEMBERS_MAX) {
    throw new ConfigError(`a cluster is born with at most ${MEMBERS_MAX} nodes; others join later`);
  }
  return members;
}

/** Of founders: each is a voter of the first range. */
export const MEMBERS_MAX = 7;

export function isPort(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= 65535;
}
