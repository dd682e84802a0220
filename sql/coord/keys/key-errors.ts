/** The failures of the key store. The texts are etcd's, because clients compare them. */
import { QuorateError } from '../../../base/errors.ts';

const MESSAGES = {
  empty_key: 'etcdserver: key is not provided',
  key_not_found: 'etcdserver: key not found',
  value_provided: 'etcdserver: value is provided',
  lease_provided: 'etcdserver: lease is provided',
  too_many_operations: 'etcdserver: too many operations in txn request',
  duplicate_key: 'etcdserver: duplicate key given in txn request',
  request_too_large: 'etcdserver: request is too large',
  lease_not_found: 'etcdserver: requested lease not found',
  compacted: 'etcdserver: mvcc: required revision has been compacted',
  future_revision: 'etcdserver: mvcc: required revision is a future revision',
  overloaded: 'etcdserver: too many requests',
  response_too_large:
    'etcdserver: response is too large: ask for fewer keys, for example with a limit',
} as const;

export type KeyErrorCode = keyof typeof MESSAGES;

export class KeyError extends QuorateError<KeyErrorCode> {
  override readonly name: string = 'KeyError';

  constructor(code: KeyErrorCode) {
    super(code, MESSAGES[code]);
  }
}

export class Compacted extends KeyError {
  override readonly name = 'Compacted';
  /** A revision from which a watch can start. */
  readonly revision: number;

  constructor(revision: number) {
    super('compacted');
    this.revision = revision;
  }
}
