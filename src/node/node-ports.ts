/** What a node is given of the world, and whom it tells what only its process can act on. */
import type { NetworkStatus, ProcessUsage } from '../admin/status.ts';
import type { NodeId } from '../base/ids.ts';
import type { ScratchFiles } from '../base/scratch.ts';
import type { Disk } from '../env/disk.ts';
import type { Env, Network } from '../env/env.ts';
import type { Sockets } from '../env/sockets.ts';
import type { KvClient } from '../kv/kv-client.ts';
import type { AccessRules } from '../pgwire/login/access-rules.ts';
import type { Roster } from '../../cluster/membership/roster.ts';
import type { SessionFactory } from '../../sql/session/session-api.ts';
import type { Engine } from '../../storage/engine/engine.ts';
import type { MemberRecord } from './member-record.ts';

/** What a node that joins is told. */
export interface Admission {
  readonly id: NodeId;
  readonly roster: Roster;
  readonly founders: MemberRecord['founders'];
}

export interface NodePorts {
  readonly env: Env;
  readonly network: Network;
  readonly sockets: Sockets;
  /** Which SQL clients are let in. Missing: the rules that are built in. */
  readonly rules?: AccessRules;
  readonly disk: Disk;
  readonly engine: Engine;
  /** For what transactions write beyond their memory. */
  readonly scratch?: ScratchFiles;
  readonly usage: () => ProcessUsage;
  /** Undefined where there is no network. */
  readonly networkStatus?: () => NetworkStatus;
  /** The SQL layer over this node's key-value client. */
  readonly makeSessions: (kv: KvClient, isReady: () => boolean) => SessionFactory;
  /** Monotonic: since then no earlier process of this member has run. */
  readonly aloneSinceMs: number;
  /** The operator has said that a member which has lost data is to go on with what it has. */
  readonly isLossAccepted: () => boolean;
  /** Only for the process that has just been admitted: it takes part at once. */
  readonly admission?: Admission | undefined;
  /** Resolves when it is durable, as `NodeConfig.roster` of the next start. */
  readonly saveRoster: (roster: Roster) => Promise<void>;
  /** The node is no member any more, and has that written down. */
  readonly onStruckOff: () => void;
  /** The node cannot go on: a failed sync, a broken invariant below Raft. */
  readonly onFatal: (error: unknown) => void;
}
