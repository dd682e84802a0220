/**
 * Translates failures to etcd's status codes and texts. As in etcd, "no leader" and "too many requests" mean that the
 * call had no effect, and "request timed out" means that its outcome is unknown.
 */
import { fromKv } from '../../../../sql/errors/from-kv.ts';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import { SQLSTATE } from '../../../../sql/errors/sqlstate.ts';
import { QuorateError } from '../../../../base/errors.ts';
import { EtcdError } from '../etcd-error.ts';

const ERRORS = {
  noLeader: ['UNAVAILABLE', 'etcdserver: no leader'],
  unknownOutcome: ['UNAVAILABLE', 'etcdserver: request timed out'],
  stopped: ['UNAVAILABLE', 'etcdserver: server stopped'],
  overloaded: ['RESOURCE_EXHAUSTED', 'etcdserver: too many requests'],
  noSpace: ['RESOURCE_EXHAUSTED', 'etcdserver: mvcc: database space exceeded'],
  tooLarge: ['INVALID_ARGUMENT', 'etcdserver: request is too large'],
  compacted: ['OUT_OF_RANGE', 'etcdserver: mvcc: required revision has been compacted'],
  cancelled: ['CANCELLED', 'context canceled'],
  deadline: ['DEADLINE_EXCEEDED', 'context deadline exceeded'],
  noToken: ['INVALID_ARGUMENT', 'etcdserver: user name is empty'],
  wrongPassword: [
    'INVALID_ARGUMENT',
    'etcdserver: authentication failed, invalid user ID or password',
  ],
  invalidToken: ['UNAUTHENTICATED', 'etcdserver: invalid auth token'],
  denied: ['PERMISSION_DENIED', 'etcdserver: permission denied'],
  internal: ['INTERNAL', 'internal error: see the log of the node'],
} as const;

export type ErrorName = keyof typeof ERRORS;

export function etcdError(name: ErrorName): EtcdError {
  const [status, message] = ERRORS[name];
  return new EtcdError(status, message);
}

/** Returns undefined for an unexpected error, which is a bug. */
export function translateError(thrown: unknown): EtcdError | undefined {
  if (thrown instanceof EtcdError) return thrown;
  if (thrown instanceof QuorateError && thrown.ambiguous) return etcdError('unknownOutcome');
  const error = fromKv(thrown);
  if (!(error instanceof SqlError)) return undefined;
  switch (error.code) {
    case SQLSTATE.SYSTEM_ERROR:
    case SQLSTATE.CANNOT_CONNECT_NOW:
      return etcdError('noLeader');
    case SQLSTATE.QUERY_CANCELED:
      return etcdError('unknownOutcome');
    case SQLSTATE.INSUFFICIENT_PRIVILEGE:
      return etcdError('denied');
    case SQLSTATE.SNAPSHOT_TOO_OLD:
      return etcdError('compacted');
    case SQLSTATE.DISK_FULL:
      return etcdError('noSpace');
    default:
      return new EtcdError(
        statusOf(error),
        error.hint === undefined ? error.message : `${error.message}. ${error.hint}`,
      );
  }
}

function statusOf({ code }: SqlError): EtcdError['status'] {
  if (code === SQLSTATE.LOCK_NOT_AVAILABLE) return 'UNAVAILABLE';
  return STATUS_OF_CLASS[code.slice(0, 2)] ?? 'FAILED_PRECONDITION';
}

const STATUS_OF_CLASS: Readonly<Record<string, EtcdError['status']>> = {
  '22': 'INVALID_ARGUMENT',
  '40': 'UNAVAILABLE',
  '53': 'RESOURCE_EXHAUSTED',
  '54': 'INVALID_ARGUMENT',
  '57': 'UNAVAILABLE',
  XX: 'INTERNAL',
};
