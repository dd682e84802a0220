/**
 * The ports through which a node reaches the outside world, and the callbacks for events that only the enclosing
 * process can handle.
 */
import type { NetworkStatus, ProcessUsage } from '../admin/status.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Disk } from '../../../base/env/disk.ts';
import type { Env, Network } from '../../../base/env/env.ts';
import type { BackupPorts } from '../../../base/env/object-store.ts';
import type { Sockets } from '../../../base/env/sockets.ts';
import type { Backups } from '../../../base/kv/backups.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { AccessRules } from '../pgwire/login/access-rules.ts';
import type { MembershipRecord } from '../../../cluster/membership/membership-record.ts';
import type { SessionFactory } from '../../../sql/session/session-api.ts';
import type { Engine } from '../../../storage/engine/engine.ts';
import type { SqlBudget } from '../backup/job-memory.ts';
import type { MemberRecord } from './member-record.ts';

/** The cluster's reply to a node that joins it. */
export interface Admission {
  readonly id: NodeId;
  readonly roster: MembershipRecord;
  readonly founders: MemberRecord['founders'];
}

export interface NodePorts {
  readonly env: Env;
  readonly network: Network;
  readonly sockets: Sockets;
  /** Authentication rules for SQL clients. Defaults to the built-in rules. */
  readonly rules?: AccessRules;
  /** The operating system user who runs the node. The built-in rules admit that name. */
  readonly osUser?: string | undefined;
  readonly disk: Disk;
  readonly engine: Engine;
  /** Temporary files to which large transactions spill their writes. */
  readonly scratch?: ScratchFiles;
  /** The places where backups are kept. Without them, the node cannot take or restore backups. */
  readonly backup?: BackupPorts;
  /** The budget to which backup jobs are charged. Without it, their memory is not limited. */
  readonly sqlBudget?: SqlBudget;
  readonly usage: () => ProcessUsage;
  /** Undefined if the node does not use a real network. */
  readonly networkStatus?: () => NetworkStatus;
  /** Creates the SQL layer on top of this node's key-value client. */
  readonly makeSessions: (
    kv: KvClient,
    acceptsClients: () => boolean,
    backups: Backups | undefined,
  ) => SessionFactory;
  /** Monotonic time by which every earlier process of this member had exited. */
  readonly aloneSinceMs: number;
  /** The node that gets a head start in the elections of its ranges. By default, the ranges prefer different nodes. */
  readonly preferredLeader?: NodeId;
  /** Checks whether the operator has allowed a member that lost data to continue with what it has. */
  readonly isLossAccepted: () => boolean;
  /** Set only in the process that has just joined the cluster. It becomes a voting member immediately. */
  readonly admission?: Admission | undefined;
  /** Saves the membership record as `NodeConfig.roster` for the next start. Resolves once it is durable. */
  readonly saveMembership: (membership: MembershipRecord) => Promise<void>;
  /** Called once the node has durably recorded that it was removed from the cluster. */
  readonly onRemoved: () => void;
  /** Called when the node cannot continue, for example after a failed disk sync or a violated invariant below Raft. */
  readonly onFatal: (error: unknown) => void;
}
