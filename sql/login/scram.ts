/**
 * The server side of SCRAM-SHA-256 (RFC 5802 and 7677). As in PostgreSQL, the user name comes from the startup packet,
 * and the one in the SCRAM messages is ignored.
 *
 * The client proves that it knows the password, and the server proves that it has the verifier. Neither learns anything
 * that would let it log in elsewhere. The server computes only a few hashes per message, since the expensive key
 * derivation is the client's job.
 *
 * For a user without a secret, the exchange proceeds normally with a mock salt that is stable for that name, and fails
 * at the end.
 */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE, type SqlState } from '../errors/sqlstate.ts';
import { passwordForms } from '../../base/saslprep.ts';
import type { PasswordExchange, StretchPassword } from '../session/session-api.ts';
import { hmac, sha256 } from '../functions/crypto/digests.ts';

const NONCE_BYTES = 18;
const KEY_BYTES = 32;
const SALT_BYTES = 16;
/** Iteration count of a mock secret. It matches the verifiers that `passwords.ts` creates. */
const ITERATIONS = 4096;
/**
 * Verifiers can be imported with any iteration count. A cleartext password is rejected if checking it would take more
 * iterations than this.
 */
const ITERATIONS_MAX = 1_000_000;

export interface ScramSecret {
  readonly iterations: number;
  /** The salt in Base64, as it is sent to the client. */
  readonly salt: string;
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
}

/** Parses a stored SCRAM-SHA-256 verifier. Returns undefined for any other format, such as MD5. */
export function parseVerifier(verifier: string): ScramSecret | undefined {
  const match = /^SCRAM-SHA-256\$(\d+):([^$]+)\$([^:]+):(.+)$/.exec(verifier);
  if (match === null) return undefined;
  const [, iterations, salt = '', storedKey = '', serverKey = ''] = match;
  return {
    iterations: Number(iterations),
    salt,
    storedKey: Buffer.from(storedKey, 'base64'),
    serverKey: Buffer.from(serverKey, 'base64'),
  };
}

export interface SecretOptions {
  /** The user's stored secret. If undefined, every password is rejected. */
  readonly secret: ScramSecret | undefined;
  /** Key from which a mock salt is derived, together with the user name, when there is no secret. */
  readonly saltKey: string;
  readonly user: string;
  readonly randomBytes: (count: number) => Uint8Array;
}

export interface ScramOptions extends SecretOptions {
  /** Channel binding data (tls-server-end-point), if the connection supports it. */
  readonly binding: Uint8Array | undefined;
  /** True if the client chose SCRAM-SHA-256-PLUS. */
  readonly isBound: boolean;
}

export class ScramExchange implements PasswordExchange {
  readonly #options: ScramOptions;
  /** The GS2 header with the client's channel binding flag, which its final message must repeat. */
  #header = '';
  #nonce = '';
  /** client-first-message-bare and server-first-message, which both sides sign. */
  #signed = '';

  constructor(options: ScramOptions) {
    this.#options = options;
  }

  first(message: Uint8Array): string {
    const text = latin1(message);
    const [header = '', flag = '', type, identity] =
      /^(?:([ny])|p=([A-Za-z0-9.-]+)),(a=[^,]*)?,/.exec(text) ?? [];
    if (header === '')
      throw malformed('The message does not begin with a valid channel binding flag.');
    this.#checkBinding(flag, type);
    if (identity !== undefined) {
      const what = 'client uses authorization identity, but it is not supported';
      throw fatal(SQLSTATE.FEATURE_NOT_SUPPORTED, what);
    }
    const bare = text.slice(header.length);
    if (bare.startsWith('m=')) {
      throw fatal(SQLSTATE.FEATURE_NOT_SUPPORTED, 'client requires an unsupported SCRAM extension');
    }
    const [, nonce] = /^n=[^,]*,r=([\x21-\x2b\x2d-\x7e]+)(?:,|$)/.exec(bare) ?? [];
    if (nonce === undefined)
      throw malformed('The message does not contain a user name and a nonce.');
    this.#header = header;
    this.#nonce = nonce + base64(this.#options.randomBytes(NONCE_BYTES));
    const { salt, iterations } = this.#options.secret ?? mockSecret(this.#options);
    const answer = `r=${this.#nonce},s=${salt},i=${iterations}`;
    this.#signed = `${bare},${answer}`;
    return answer;
  }

  final(message: Uint8Array): string | undefined {
    const text = latin1(message);
    const [, withoutProof = '', binding, nonce, proofText = ''] =
      /^(c=([^,]*),r=([^,]*)(?:,[^,]*)*),p=([^,]*)$/.exec(text) ?? [];
    const proof = Buffer.from(proofText, 'base64');
    if (proof.length !== KEY_BYTES || base64(proof) !== proofText) {
      throw malformed('The message does not end with a valid client proof.');
    }
    if (binding !== this.#expectedBinding()) {
      const what = this.#options.isBound
        ? 'SCRAM channel binding check failed'
        : 'unexpected SCRAM channel-binding attribute in client-final-message';
      throw fatal(SQLSTATE.INVALID_AUTHORIZATION_SPECIFICATION, what);
    }
    if (nonce !== this.#nonce) {
      throw fatal(SQLSTATE.PROTOCOL_VIOLATION, 'invalid SCRAM response', 'Nonce does not match.');
    }
    const { secret } = this.#options;
    const { storedKey, serverKey } = secret ?? mockSecret(this.#options);
    const all = Buffer.from(`${this.#signed},${withoutProof}`, 'latin1');
    const signature = hmac('sha256', storedKey, all);
    const clientKey = proof.map((byte, i) => byte ^ (signature[i] ?? 0));
    const isProven = constantTimeEqual(sha256(clientKey), storedKey);
    const own = hmac('sha256', serverKey, all);
    return isProven && secret !== undefined ? `v=${base64(own)}` : undefined;
  }

  #checkBinding(flag: string, type: string | undefined): void {
    const { binding, isBound } = this.#options;
    if (isBound && type === undefined) {
      throw malformed(
        'The client selected SCRAM-SHA-256-PLUS, but the message has no channel binding data.',
      );
    }
    if (!isBound && type !== undefined) {
      throw malformed(
        'The client selected SCRAM-SHA-256 without channel binding, but the message has channel binding data.',
      );
    }
    if (type !== undefined && type !== 'tls-server-end-point') {
      throw fatal(SQLSTATE.PROTOCOL_VIOLATION, `unsupported SCRAM channel-binding type "${type}"`);
    }
    if (flag === 'y' && binding !== undefined) {
      throw fatal(
        SQLSTATE.INVALID_AUTHORIZATION_SPECIFICATION,
        'SCRAM channel binding negotiation error',
        'The client supports SCRAM channel binding but thinks the server does not. However, this server ' +
          'does support channel binding.',
      );
    }
  }

  #expectedBinding(): string {
    const { binding, isBound } = this.#options;
    const header = Buffer.from(this.#header, 'latin1');
    return base64(isBound && binding !== undefined ? Buffer.concat([header, binding]) : header);
  }
}

/**
 * Checks a cleartext password against the stored verifier. Without a secret, the check fails but takes just as long.
 */
export async function isPassword(
  password: string,
  options: SecretOptions,
  stretch: StretchPassword,
): Promise<boolean> {
  return (await clientKeyOf(password, options, stretch)) !== undefined;
}

/**
 * Returns the client key, masked with a signature of the claim, as in SCRAM's client proof. The stored verifier does
 * not contain that key, so a copy of the catalog is not enough to forge a proof.
 */
export async function proveClaim(
  claim: string,
  password: string,
  options: SecretOptions,
  stretch: StretchPassword,
): Promise<Uint8Array | undefined> {
  const clientKey = await clientKeyOf(password, options, stretch);
  return clientKey && options.secret && mask(clientKey, claim, options.secret, options.saltKey);
}

export function isClaimProven(claim: string, proof: Uint8Array, options: SecretOptions): boolean {
  const secret = options.secret ?? mockSecret(options);
  return constantTimeEqual(sha256(mask(proof, claim, secret, options.saltKey)), secret.storedKey);
}

/** `saltKey` is part of the signing key, so that a proof does not allow guessing the password offline. */
function mask(
  bytes: Uint8Array,
  claim: string,
  { serverKey }: ScramSecret,
  saltKey: string,
): Uint8Array {
  const signature = hmac(
    'sha256',
    Buffer.concat([serverKey, Buffer.from(saltKey)]),
    Buffer.from(claim),
  );
  return signature.map((byte, i) => byte ^ (bytes[i] ?? 0));
}

/** Returns undefined if the password is wrong. */
async function clientKeyOf(
  password: string,
  options: SecretOptions,
  stretch: StretchPassword,
): Promise<Uint8Array | undefined> {
  const { secret } = options;
  const { salt, iterations, storedKey } = secret ?? mockSecret(options);
  if (iterations < 1 || iterations > ITERATIONS_MAX) return undefined;
  for (const text of passwordForms(password)) {
    const salted = await stretch(text, Buffer.from(salt, 'base64'), iterations);
    const clientKey = hmac('sha256', salted, Buffer.from('Client Key'));
    if (constantTimeEqual(sha256(clientKey), storedKey)) return secret && clientKey;
  }
  return undefined;
}

/** Returns a mock secret. Its keys are random on every call, so it matches no password. */
function mockSecret({ saltKey, user, randomBytes }: SecretOptions): ScramSecret {
  const salt = hmac('sha256', Buffer.from(saltKey), Buffer.from(user));
  return {
    iterations: ITERATIONS,
    salt: base64(salt.subarray(0, SALT_BYTES)),
    storedKey: randomBytes(KEY_BYTES),
    serverKey: randomBytes(KEY_BYTES),
  };
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

function constantTimeEqual(a: Uint8Array, b: Uint8Array): boolean {
  let difference = a.length ^ b.length;
  for (const [i, byte] of a.entries()) difference |= byte ^ (b[i] ?? 0);
  return difference === 0;
}

function malformed(detail: string): SqlError {
  return fatal(SQLSTATE.PROTOCOL_VIOLATION, 'malformed SCRAM message', detail);
}

export function fatal(sqlState: SqlState, message: string, detail?: string): SqlError {
  return new SqlError(sqlState, message, { severity: 'FATAL', detail });
}
