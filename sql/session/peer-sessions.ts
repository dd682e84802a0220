/**
 * The sessions of all nodes: each node tells the others about its own, and signals them for others. A node that does not
 * answer soon has none, as far as anyone can see.
 */
import type { LockQueue } from '../../src/kv/lock-queue.ts';
import { rightsOf } from '../catalog/roles/rights.ts';
import { FIRST_ROLES, ROLES_ID, SIGNAL_BACKEND } from '../catalog/roles/roles-descriptor.ts';
import type { BackendSignal } from '../functions/eval-context.ts';
import type { ReserveQuestion } from './sequence-reserves.ts';
import type { SessionEncryption } from './session-api.ts';
import type { KnownSession, SessionActivity, SharedState } from './session-context.ts';
import type { CountedPlace } from './counted/statement-counts.ts';

/** A session as its node tells it. */
export interface SeenSession extends SessionActivity {
  readonly pid: number;
  /** Its OID. Nodes that know only the first do not say it. */
  readonly database?: number;
  readonly user: string;
  readonly remote: string | undefined;
  readonly encryption: SessionEncryption | undefined;
  readonly role: number;
  /** What its locks are known by. */
  readonly lockIds: readonly string[];
}

export interface NodeView {
  readonly sessions: readonly SeenSession[];
  /** Where somebody waits for a lock in a range that is led there. */
  readonly queues: readonly LockQueue[];
}

interface SignalRequest {
  readonly pid: number;
  readonly signal: BackendSignal;
  /** Who asks. */
  readonly role: number;
  readonly isSuperuser: boolean;
}

type Question =
  | ReserveQuestion
  | { readonly kind: 'sessions' | 'statements' }
  | { readonly kind: 'reset statements'; readonly place: CountedPlace }
  | ({ readonly kind: 'signal' } & SignalRequest);

export type SignalResult = 'sent' | 'refused' | 'superuser' | 'nobody';

/** What this node says when another asks. */
export function answerPeer(shared: SharedState, question: unknown): unknown {
  const asked = question as Question;
  switch (asked.kind) {
    case 'sessions':
      return viewHere(shared);
    case 'statements':
      return shared.statementCounts.all();
    case 'reset statements':
      shared.statementCounts.reset(asked.place);
      return true;
    case 'reserve':
      return shared.reserves.answer(asked);
    case 'signal':
      return signalHere(shared, asked);
  }
}

function viewHere({ sessions, kv }: SharedState): NodeView {
  const txnIds = kv.txnIds();
  const here = Array.from(
    sessions,
    ([pid, { database, user, remote, encryption, role, activity, lockOwners }]): SeenSession => {
      const seen = activity();
      const ids = lockOwners().flatMap((owner) => txnIds.get(owner) ?? []);
      const own = seen.transaction === undefined ? [] : [seen.transaction.id];
      return {
        pid,
        database,
        user,
        remote,
        encryption,
        role: role().oid,
        ...seen,
        lockIds: [...new Set([...own, ...ids])],
      };
    },
  );
  return { sessions: here, queues: kv.lockQueues() };
}

/** As far as nodes answer. */
export async function allNodes(shared: SharedState): Promise<readonly NodeView[]> {
  const question: Question = { kind: 'sessions' };
  const others = (await shared.kv.askPeers(question)) as readonly NodeView[];
  return [viewHere(shared), ...others];
}

/** Superusers can be signalled by superusers only, others also by who has their rights. */
export function signalHere(
  { sessions, catalogCache }: SharedState,
  request: SignalRequest,
): SignalResult {
  const target = sessions.get(request.pid);
  if (target === undefined) return 'nobody';
  if (!request.isSuperuser) {
    const { oid, isSuperuser } = target.role();
    if (isSuperuser) return 'superuser';
    const known = catalogCache.byId(ROLES_ID);
    const rights = rightsOf(known?.kind === 'roles' ? known : FIRST_ROLES, request.role);
    if (!rights.hasRightsOf(oid) && !rights.hasRightsOf(SIGNAL_BACKEND)) return 'refused';
  }
  deliver(target, request.signal);
  return 'sent';
}

function deliver(target: KnownSession, signal: BackendSignal): void {
  if (signal === 'cancel') target.cancel();
  else target.terminate();
}

export async function signalElsewhere(
  { kv }: SharedState,
  request: SignalRequest,
): Promise<SignalResult> {
  const question: Question = { kind: 'signal', ...request };
  const answers = (await kv.askPeers(question)) as readonly SignalResult[];
  return answers.find((answer) => answer !== 'nobody') ?? 'nobody';
}
