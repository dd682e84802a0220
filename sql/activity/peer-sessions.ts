/**
 * Lists and signals sessions across the cluster. Each node reports its own sessions to its peers, and cancels or
 * terminates them on request. A node that does not respond in time appears to have no sessions.
 */
import type { NodeId } from '../../base/ids.ts';
import type { LockQueue } from '../../base/kv/lock-queue.ts';
import { privilegesOfRole } from '../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import {
  INITIAL_ROLES,
  ROLES_ID,
  READ_ALL_STATS,
  SIGNAL_BACKEND,
} from '../catalog/roles/roles-descriptor.ts';
import type { BackendSignal } from '../functions/eval-context.ts';
import type { SessionEncryption, KnownSession, SessionActivity } from './known-session.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { CatalogCache } from '../catalog/store/catalog-cache.ts';
import { question } from '../../base/kv/peer-question.ts';
import { type ReportedWait, type RequestWait, reportWait } from '../../base/waits.ts';

/** A session as reported by its node. */
export interface ReportedSession extends SessionActivity {
  readonly pid: number;
  /** OID of the session's database. Omitted by nodes whose version supports only the first database. */
  readonly database?: number;
  readonly user: string;
  readonly remote: string | undefined;
  readonly encryption: SessionEncryption | undefined;
  readonly role: number;
  /** The ids under which the session's locks appear in lock queues, and as the blockers of waits. */
  readonly lockIds: readonly string[];
  /** The ids of its requests that name no transaction, and its waits at the gateway. */
  readonly requestIds?: readonly string[] | undefined;
  readonly waits?: readonly ReportedWait[];
}

export interface NodeView {
  readonly sessions: readonly ReportedSession[];
  /** Lock queues with waiters, in the ranges that the node leads. */
  readonly queues: readonly LockQueue[];
  readonly waits?: readonly RequestWait[] | undefined;
}

export interface SignalRequest {
  readonly pid: number;
  readonly signal: BackendSignal;
  /** OID of the role that sends the signal. */
  readonly role: number;
  readonly isSuperuser: boolean;
}

export type SignalResult = 'sent' | 'refused' | 'superuser' | 'nobody';

export const SESSION_QUESTIONS = {
  sessions: question<object, NodeView>({
    kind: 'sessions',
    purpose: "List the node's sessions and lock queues.",
  }),
  signal: question<SignalRequest, SignalResult>({
    kind: 'signal',
    purpose: 'Cancel or terminate a session.',
  }),
};

interface NodeSessions {
  readonly kv: KvClient;
  /** The node's sessions, by process id. */
  readonly sessions: ReadonlyMap<number, KnownSession>;
}

export function localNodeView({ sessions, kv }: NodeSessions): NodeView {
  const txnIds = kv.txnIds();
  const here = Array.from(
    sessions,
    ([
      pid,
      { database, user, remote, encryption, role, activity, lockOwners, cancellation },
    ]): ReportedSession => {
      const seen = activity();
      const ids = lockOwners().flatMap((owner) => txnIds.get(owner) ?? []);
      const own = seen.transaction === undefined ? [] : [seen.transaction.id];
      const leaseLocks = cancellation().group?.leaseLocks?.values() ?? [];
      return {
        pid,
        database,
        user,
        remote,
        encryption,
        role: role().oid,
        ...seen,
        lockIds: [...new Set([...own, ...ids, ...leaseLocks])],
        requestIds: kv.requestIds?.(cancellation()),
        waits: Array.from(cancellation().openWaits ?? [], reportWait),
      };
    },
  );
  return { sessions: here, queues: kv.lockQueues(), waits: kv.requestWaits?.() };
}

/** Returns the sessions and lock queues of this node and of every peer that responds in time. */
export async function allNodes(
  shared: NodeSessions,
  onSilent?: (node: NodeId) => void,
): Promise<readonly NodeView[]> {
  const others = await shared.kv.peers.askPeers(SESSION_QUESTIONS.sessions, {}, onSilent);
  return [localNodeView(shared), ...others];
}

/** Returns a predicate for whether `user` may see the activity of a role's sessions. */
export function sessionVisibility(
  roles: RolesDescriptor,
  user: { readonly oid: number; readonly isSuperuser: boolean },
): (role: number) => boolean {
  const privileges = privilegesOfRole(roles, user.oid);
  const seesAll = user.isSuperuser || privileges.hasPrivilegesOf(READ_ALL_STATS);
  return (role) => seesAll || privileges.hasPrivilegesOf(role);
}

/** Returns the sessions of one node, or undefined if it does not respond in time. */
export async function sessionsOfNode(
  shared: NodeSessions,
  node: NodeId,
): Promise<readonly ReportedSession[] | undefined> {
  if (node === shared.kv.nodeId) return localNodeView(shared).sessions;
  return (await shared.kv.peers.askPeer(node, SESSION_QUESTIONS.sessions, {}))?.sessions;
}

/**
 * Signals a session on this node. Only a superuser may signal a superuser's session. Other sessions may also be
 * signaled with the privileges of their role or of `pg_signal_backend`.
 */
export function signalHere(
  { sessions, catalogCache }: NodeSessions & { readonly catalogCache: CatalogCache },
  request: SignalRequest,
): SignalResult {
  const target = sessions.get(request.pid);
  if (target === undefined) return 'nobody';
  if (!request.isSuperuser) {
    const { oid, isSuperuser } = target.role();
    if (isSuperuser) return 'superuser';
    const known = catalogCache.byId(ROLES_ID);
    const privileges = privilegesOfRole(
      known?.kind === 'roles' ? known : INITIAL_ROLES,
      request.role,
    );
    if (!privileges.hasPrivilegesOf(oid) && !privileges.hasPrivilegesOf(SIGNAL_BACKEND))
      return 'refused';
  }
  deliver(target, request.signal);
  return 'sent';
}

function deliver(target: KnownSession, signal: BackendSignal): void {
  if (signal === 'cancel') target.cancel();
  else target.terminate();
}

export async function signalElsewhere(
  { kv }: NodeSessions,
  request: SignalRequest,
): Promise<SignalResult> {
  const answers = await kv.peers.askPeers(SESSION_QUESTIONS.signal, request);
  return answers.find((answer) => answer !== 'nobody') ?? 'nobody';
}
