/** What a client receives from a PostgreSQL server, as pg-protocol decodes it, and the failures that it detects. */
import type { DatabaseError, Field } from 'pg-protocol/dist/messages.js';
import { QuorateError } from '../../../base/errors.ts';

export type Row = (string | null)[];

/** The messages that a client acts on. It ignores the others. */
export type ServerMessage =
  | { readonly name: 'authenticationSASL'; readonly mechanisms: readonly string[] }
  | {
      readonly name: 'authenticationSASLContinue' | 'authenticationSASLFinal';
      readonly data: string;
    }
  | { readonly name: 'authenticationMD5Password'; readonly salt: Buffer }
  | { readonly name: 'authenticationOk' | 'authenticationCleartextPassword' }
  | {
      readonly name: 'parameterStatus';
      readonly parameterName: string;
      readonly parameterValue: string;
    }
  | { readonly name: 'backendKeyData'; readonly processID: number; readonly secretKey: number }
  | { readonly name: 'parameterDescription'; readonly dataTypeIDs: readonly number[] }
  | { readonly name: 'rowDescription'; readonly fields: readonly Field[] }
  | { readonly name: 'dataRow'; readonly fields: Row; readonly length: number }
  | { readonly name: 'commandComplete'; readonly text: string }
  | { readonly name: 'copyInResponse'; readonly binary: boolean }
  | { readonly name: 'copyData'; readonly chunk: Buffer }
  | { readonly name: 'parseComplete' | 'emptyQuery' | 'copyOutResponse' | 'replicationStart' }
  | { readonly name: 'readyForQuery'; readonly status: string }
  | { readonly name: 'portalSuspended' }
  | { readonly name: 'notification'; readonly channel: string; readonly payload: string }
  | ({ readonly name: 'notice' } & Omit<DatabaseError, 'name'>)
  | ({ readonly name: 'error' } & DatabaseError);

type ClientErrorCode =
  | 'timeout'
  | 'closed'
  | 'protocol'
  | 'malformed'
  | 'no_tls'
  | 'no_password'
  | 'method'
  | 'unknown_method';

/** A failure that the client has detected. An error from the server is a `DatabaseError`. */
export class ClientError extends QuorateError<ClientErrorCode> {
  override readonly name = 'ClientError';
}

/** Begins the message with which a shared port refuses a connection that none of its nodes has taken. */
export const NO_NODE_ACCEPTS = 'no node on this host accepts connections';

export const WRONG_PROTOCOL = "the server does not speak PostgreSQL's protocol";

export function malformed(cause: unknown): ClientError {
  return new ClientError(
    'malformed',
    `could not parse the response from the server: ${String(cause)}`,
  );
}
