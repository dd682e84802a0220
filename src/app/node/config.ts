/**
 * A node's configuration. It is set at the first start and saved as `node.json` in the data directory for later starts.
 * Ports and hosts may change between starts.
 */
import type { Mechanism } from '../../../base/contention/mechanisms.ts';
import { QuorateError } from '../../../base/errors.ts';
import type { MembershipRecord } from '../../../cluster/membership/membership-record.ts';
import { decodeCheckedJson, encodeCheckedJson } from './checked-json.ts';
import { withCurrentNames } from './former-settings.ts';
import type { MemoryShares } from './memory-shares.ts';
import { DEFAULT_MEMORY_BYTES, sharesOf } from './memory-shares.ts';
import type { Shortcut } from '../../../base/shortcuts.ts';

/**
 * Format version of everything in the data directory, including range states and log entries. Increase it with every
 * change that the previous release would misread. Older formats stay readable.
 */
const FORMAT = 2;
/** The format version that a node keeps writing until the membership changes or a replica moves. */
const BOOTSTRAP_FORMAT = 1;

export interface MemberConfig {
  readonly id: number;
  readonly host: string;
  readonly peerPort: number;
}

export interface NodeConfig {
  readonly nodeId: number;
  /** Peers with a different cluster id are rejected. */
  readonly clusterId: string;
  readonly host: string;
  readonly sqlPort: number;
  readonly httpPort: number;
  /** If undefined, the node does not serve etcd's API. */
  readonly etcdPort?: number | undefined;
  readonly peerPort: number;
  /** The founding members, with which the cluster was bootstrapped. */
  readonly members: readonly MemberConfig[];
  /**
   * The newest membership record that this node knows. Undefined while the cluster still has its initial membership.
   */
  readonly roster?: MembershipRecord | undefined;
  readonly settings: NodeSettings;
}

/** Where a node may keep backups. All paths are absolute. Secrets stay in their files, and are never saved here. */
export interface BackupSettings {
  readonly backupDir?: string | undefined;
  /** An origin, such as `https://s3.example.com:9000`. */
  readonly backupS3Endpoint?: string | undefined;
  readonly backupS3Region?: string | undefined;
  readonly backupS3Credentials?: string | undefined;
  /** With `aws`, the AWS SDK finds the credentials, and their file is not used. */
  readonly backupS3CredentialSource?: 'file' | 'aws' | undefined;
  readonly backupS3Addressing?: 'path' | 'virtual' | undefined;
  /** An origin, or `env`. */
  readonly backupS3Proxy?: string | undefined;
  readonly backupS3Ca?: string | undefined;
  readonly backupKeys?: readonly { readonly name: string; readonly file: string }[] | undefined;
}

export const DEFAULT_S3_REGION = 'us-east-1';

/**
 * A node's tunable settings. Only the total memory budget is saved: the `MemoryShares` are derived from it at every
 * start.
 */
export interface NodeSettings extends MemoryShares, BackupSettings {
  /**
   * The budget set by `--memory`. If undefined, `containerBytes` applies, or else the default budget with V8's own heap
   * limit.
   */
  readonly memoryBytes?: number | undefined;
  /** The budget that follows from the container's memory limit. Not saved. */
  readonly containerBytes?: number | undefined;
  /** Maximum number of entries in one Raft append, and of one range's entries in one log sync. 1 disables batching. */
  readonly raftBatch: number;
  /** Maximum number of appends in flight to one follower. 1 disables pipelining. */
  readonly raftPipeline: number;
  /** If false, the log is written and synced separately for each range. */
  readonly groupCommit: boolean;
  /** If false, this node does not analyze tables automatically. */
  readonly autovacuum: boolean;
  /** If false, a node that finds corrupt data exits, and must be repaired with `quorate rebuild`. */
  readonly selfRepair: boolean;
  /** If false on any member, only the operator finalizes an upgrade. */
  readonly autoFinalize: boolean;
  /**
   * Access to the console's SQL prompt. `password` requires one even from local clients, `trust` applies only the HBA
   * rules, and `off` disables the prompt. Defaults to `password`, or to `trust` in a demo.
   */
  readonly consoleSql?: 'password' | 'trust' | 'off';
  /**
   * True with `--reads lease`. Releases up to 8 saved their default as `reads`, which therefore shows no choice. That field
   * stays in their files for a return to release 8.
   */
  readonly usesLeases: boolean;
  readonly connectionsMax: number;
  /** Addresses on which to accept SQL clients (see `listen-addresses.ts`). Defaults to the node's `host`. */
  readonly listen?: readonly string[] | undefined;
  /**
   * File with the client authentication rules. Defaults to `hba.conf` in the data directory, or to built-in rules if
   * that does not exist.
   */
  readonly hbaFile?: string | undefined;
  /** Allows remote SQL clients to connect without TLS, and without a password if an HBA rule permits it. */
  readonly isNetworkInsecure: boolean;
  /** The database whose keys the etcd port serves. Defaults to the first database. */
  readonly etcdDatabase?: string | undefined;
  /** Size of each preallocated Raft log segment. */
  readonly logSegmentBytes: number;
  /** Time over which a checkpoint spreads the writing of a full memtable, unless it becomes urgent. */
  readonly checkpointSpreadMs: number;
  /**
   * After this many row lock waits on a table within one second, changes to its rows are deferred to the commit
   * (TXN-34).
   */
  readonly deferAfterWaits: number;
  /** The mechanisms against contention that a benchmark has switched off. */
  readonly contentionOff?: readonly Mechanism[] | undefined;
  /** For the simulator: how long a table must be unwritten to get a read lease (TXN-38). */
  readonly readLeaseAfterMs?: number | undefined;
  /** The shortcuts of the transaction protocol that are switched off. */
  readonly shortcutsOff?: readonly Shortcut[] | undefined;
  /** Maximum time that old row versions are kept for open transactions. This limits the age of a snapshot. */
  readonly retentionMs: number;
  /**
   * How long old row versions are kept for historical reads (`AS OF SYSTEM TIME`), even if no open transaction needs
   * them.
   */
  readonly historyMs: number;
  /** A protection from garbage collection is lost when its owner has not advanced it for this long, plus a twelfth. */
  readonly feedRetentionMs: number;
  /** A range quiesces after this long without a new log entry (LEASE-6). */
  readonly quietAfterMs: number;
  /** The number of gossip neighbors, which tests lower so that a small cluster behaves like a large one. */
  readonly gossipNeighbors?: number | undefined;
  /** Absolute path of the certificate directory. If undefined, traffic between nodes is not encrypted. */
  readonly certs?: string | undefined;
  /** The node's locality labels (see `base/kv/locality.ts`), if the operator has set any. */
  readonly locality?: string | undefined;
  /** How far a node's wall clock may be ahead of the other nodes' clocks and still be trusted (CLOCK-4). */
  readonly maxClockAheadMs: number;
  /** If false, this node does not split or merge ranges automatically. */
  readonly autoSplit: boolean;
  /** A range whose rows exceed this size is split. */
  readonly rangeBytes: number;
  /** If true, a range with several tables may grow to eight times that size while every node has a replica of it. */
  readonly keepsTablesTogether: boolean;
  /** Requests per second at which a range or node counts as busy, for load-based splitting and leader balancing. */
  readonly busyRequests: number;
  /** Small adjacent ranges are merged after being nearly idle for this long. */
  readonly mergeAfterMs: number;
  /** A node that has been unreachable for this long is considered dead, and its replicas are rebuilt on other nodes. */
  readonly deadAfterMs: number;
}

/** Upper limits of `raftBatch` and `raftPipeline`. They are high enough to mean no limit in practice. */
export const RAFT_BATCH_MAX = 4096;
export const RAFT_PIPELINE_MAX = 1024;

/** The value of `deferAfterWaits` that disables deferred statements. */
export const DEFER_NEVER = Number.MAX_SAFE_INTEGER;

export const DEFAULT_SETTINGS: NodeSettings = {
  ...sharesOf(DEFAULT_MEMORY_BYTES),
  raftBatch: RAFT_BATCH_MAX,
  raftPipeline: 64,
  groupCommit: true,
  autovacuum: true,
  selfRepair: true,
  autoFinalize: true,
  usesLeases: false,
  connectionsMax: 1000,
  isNetworkInsecure: false,
  logSegmentBytes: 64 << 20,
  checkpointSpreadMs: 40_000,
  deferAfterWaits: 16,
  retentionMs: 3_600_000,
  historyMs: 600_000,
  feedRetentionMs: 86_400_000,
  quietAfterMs: 3000,
  maxClockAheadMs: 500,
  autoSplit: true,
  rangeBytes: 64 << 20,
  keepsTablesTogether: true,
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
  const format = config.roster === undefined ? BOOTSTRAP_FORMAT : FORMAT;
  const written = { format, ...config, settings: Object.fromEntries(settings) };
  return encodeCheckedJson(written, 2);
}

export function decodeConfig(text: string, file: string): NodeConfig {
  let value: unknown;
  try {
    value = decodeCheckedJson(text, { isEditable: true });
  } catch {
    throw new ConfigError(`${file} is not valid JSON`);
  }
  if (value === undefined) {
    throw new ConfigError(
      `${file} is damaged: checksum mismatch; if you edited the file, remove its "checksum" line`,
    );
  }
  const { format = FORMAT, ...config } = value as Partial<NodeConfig> & { format?: number };
  if (format > FORMAT) {
    throw new ConfigError(
      `${file} was written by a newer version (format ${format}; this version supports ${FORMAT}): run the newer version`,
    );
  }
  const isValid =
    isPort(config.sqlPort) &&
    isPort(config.httpPort) &&
    isPort(config.etcdPort ?? 0) &&
    isPort(config.peerPort) &&
    Number.isSafeInteger(config.nodeId) &&
    typeof config.clusterId === 'string' &&
    typeof config.host === 'string' &&
    Array.isArray(config.members);
  if (!isValid) throw new ConfigError(`${file} is not a valid node configuration`);
  const shares = sharesOf(config.settings?.memoryBytes ?? DEFAULT_MEMORY_BYTES);
  const settings = withCurrentNames({ ...DEFAULT_SETTINGS, ...config.settings, ...shares });
  return { ...(config as NodeConfig), settings };
}

/** Parses the member list of a new cluster, such as `1=127.0.0.1:7532,2=127.0.0.1:7533`. */
export function parseMembers(text: string): MemberConfig[] {
  const members = text.split(',').map((part) => {
    const match = /^(\d+)=(?:\[(.+)\]|(.+)):(\d+)$/.exec(part.trim());
    const id = Number(match?.[1]);
    const peerPort = Number(match?.[4]);
    const host = match?.[2] ?? match?.[3];
    if (host === undefined || !(id > 0) || !isPort(peerPort)) {
      throw new ConfigError(`"${part}" is not ID=HOST:PORT`);
    }
    return { id, host, peerPort };
  });
  const ids = new Set(members.map((member) => member.id));
  if (ids.size !== members.length) throw new ConfigError('two members have the same id');
  if (members.length > MEMBERS_MAX) {
    throw new ConfigError(
      `a new cluster can have at most ${MEMBERS_MAX} founding members; add more nodes later with --join`,
    );
  }
  return members;
}

/** Maximum number of founding members. Each of them is a voter of the first range. */
export const MEMBERS_MAX = 7;
/** Maximum of `--nodes-per-host`. The default SQL ports of this many nodes end before the first HTTP port. */
export const NODES_PER_HOST_MAX = 32;

export function isPort(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= 65535;
}
