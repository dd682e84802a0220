/** The client's answers to a server's authentication requests. It performs no I/O. */
import { createHash } from 'node:crypto';
import { serialize } from 'pg-protocol';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { ScramClient } from './scram-client.ts';
import type { ServerMessage } from './server-messages.ts';
import { ClientError } from './server-messages.ts';

export interface Credentials {
  readonly user: string;
  readonly password: string | undefined;
  /** Allows the methods `password` and `md5`, which reveal the password or a hash of it to the server. */
  readonly allowsWeakMethods?: boolean;
  /** The TLS connection's `tls-server-end-point`. SCRAM uses it if the server offers channel binding. */
  readonly binding?: Uint8Array | undefined;
  readonly requiresBinding?: boolean;
}

const SCRAM = 'SCRAM-SHA-256';
const SCRAM_PLUS = 'SCRAM-SHA-256-PLUS';

export class Authenticator {
  readonly #credentials: Credentials;
  #scram: ScramClient | undefined;

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
  }

  /** Must see every message up to ReadyForQuery. Returns the bytes to send, if any, and throws if the login fails. */
  answer(message: ServerMessage): MaybePromise<Buffer> | undefined {
    switch (message.name) {
      case 'authenticationSASL':
        return this.#beginScram(message.mechanisms);
      case 'authenticationSASLContinue':
        return this.#scram
          ?.final(message.data)
          .then((text) => serialize.sendSCRAMClientFinalMessage(text));
      case 'authenticationSASLFinal':
        this.#scram?.check(message.data);
        this.#requireServerProof();
        return undefined;
      case 'authenticationOk':
      case 'readyForQuery':
        this.#requireServerProof();
        return undefined;
      case 'authenticationCleartextPassword':
        return serialize.password(this.#weakPassword());
      case 'authenticationMD5Password': {
        const stored = md5(this.#weakPassword() + this.#credentials.user, Buffer.of());
        return serialize.password(`md5${md5(stored, message.salt)}`);
      }
      default:
        return undefined;
    }
  }

  #beginScram(mechanisms: readonly string[]): Buffer {
    const binding = mechanisms.includes(SCRAM_PLUS) ? this.#credentials.binding : undefined;
    if (binding === undefined) this.#allowNoBinding();
    this.#scram = new ScramClient(this.#password(), binding);
    const mechanism = binding === undefined ? SCRAM : SCRAM_PLUS;
    return serialize.sendSASLInitialResponseMessage(mechanism, this.#scram.first());
  }

  #password(): string {
    const { password } = this.#credentials;
    if (password !== undefined) return password;
    throw new ClientError('no_password', 'the server requires a password');
  }

  #weakPassword(): string {
    this.#allowNoBinding();
    if (this.#credentials.allowsWeakMethods === true) return this.#password();
    throw new ClientError('method', 'the server asks for the password without SCRAM-SHA-256');
  }

  #allowNoBinding(): void {
    if (this.#credentials.requiresBinding !== true) return;
    throw new ClientError(
      'method',
      'channel binding is required, but the server does not offer it',
    );
  }

  #requireServerProof(): void {
    if (this.#scram === undefined) this.#allowNoBinding();
    if (this.#scram?.isUnfinished !== true) return;
    throw new Error(
      'SCRAM authentication failed: the server did not prove that it knows the password',
    );
  }
}

function md5(text: string, salt: Buffer): string {
  return createHash('md5').update(text).update(salt).digest('hex');
}
