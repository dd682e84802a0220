/** The status codes with which etcd reports the failures of its services. */
import { KeyError, type KeyErrorCode } from '../../../../sql/coord/keys/key-errors.ts';
import { EtcdError } from '../etcd-error.ts';

const STATUSES: Readonly<Record<KeyErrorCode, EtcdError['status']>> = {
  empty_key: 'INVALID_ARGUMENT',
  key_not_found: 'INVALID_ARGUMENT',
  value_provided: 'INVALID_ARGUMENT',
  lease_provided: 'INVALID_ARGUMENT',
  too_many_operations: 'INVALID_ARGUMENT',
  duplicate_key: 'INVALID_ARGUMENT',
  request_too_large: 'INVALID_ARGUMENT',
  lease_not_found: 'NOT_FOUND',
  compacted: 'OUT_OF_RANGE',
  future_revision: 'OUT_OF_RANGE',
  overloaded: 'RESOURCE_EXHAUSTED',
  response_too_large: 'RESOURCE_EXHAUSTED',
};

export function translated(error: unknown): unknown {
  return error instanceof KeyError
    ? new EtcdError(STATUSES[error.code], error.message, error)
    : error;
}

export function permissionDenied(): EtcdError {
  return new EtcdError('PERMISSION_DENIED', 'etcdserver: permission denied');
}
