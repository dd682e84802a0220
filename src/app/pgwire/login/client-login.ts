/**
 * The startup phase of a connection, before it has a session. The client may negotiate TLS, send a cancel request, or
 * name its user and authenticate as the rules require.
 *
 * A rejected client gets PostgreSQL's error, which does not reveal whether the role is missing, has no password, or has
 * a different one. Only the server log distinguishes these cases.
 */
import { confirmUnlessMonitor } from './confirm-roles.ts';
import { must } from '../../../../base/assert.ts';
import { QuorateError } from '../../../../base/errors.ts';
import type { IpAddress, IpRange } from '../../../../base/ip-address.ts';
import { parseIp } from '../../../../base/ip-address.ts';
import { answerToHttp } from '../../../../base/wrong-port.ts';
import type { MaybePromise } from '../../../../base/maybe-promise.ts';
import type { Env } from '../../../../base/env/env.ts';
import type { Encryption, StreamSocket } from '../../../../base/env/sockets.ts';
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import type {
  Applicant,
  PasswordExchange,
  SessionFactory,
} from '../../../../sql/session/session-api.ts';
import type { BackendEncoder } from '../backend-encoder.ts';
import type { ClientNames } from '../client-statistics.ts';
import type { FrontendDecoder, SaslReader, StartupMessage } from '../frontend-decoder.ts';
import { ProtocolError } from '../frontend-decoder.ts';
import type { AccessRule, AccessRules, Caller } from './access-rules.ts';
import { isRecoveryLogin, ruleFor } from './access-rules.ts';
import { SUPERUSER_ALIAS, requirementsOf } from './built-in-rules.ts';
import { noteRefusal } from './refusals.ts';
import type { LoginThrottle } from './login-throttle.ts';
import { physicalReplicationRefused } from '../../../../sql/catalog/replication/slot-errors.ts';
import type { SessionEncryption } from '../../../../sql/activity/known-session.ts';

const MECHANISM = 'SCRAM-SHA-256';
/** SCRAM with TLS channel binding, which defeats a man in the middle who relays the exchange. */
const BOUND_MECHANISM = 'SCRAM-SHA-256-PLUS';
const NOTHING = Buffer.alloc(0);

const NO_HTTP =
  'this is the SQL port: connect HTTP clients to the port set by --http-port (7480 by default)';
const HAS_NO_TLS =
  'the client requested TLS, but this node has no certificates: start the node with --certs DIR';
/** This is often harmless: some drivers disconnect, prompt their user for the password, and connect again. */
const KNOWS_NO_PASSWORD =
  'the client disconnected when asked for a password: it has none, or does not support SCRAM-SHA-256';
/** A TLS record with the fatal alert `handshake_failure`. */
const NO_TLS = Uint8Array.of(0x15, 3, 1, 0, 2, 2, 40);

/** State and services shared by all logins on a node. */
export interface LoginHost {
  readonly env: Env;
  readonly sessions: SessionFactory;
  /** The operating system user who runs the node, if it has a name. */
  readonly osUser: string | undefined;
  readonly wrongTries: LoginThrottle;
  /** Counts rejections that did not involve a password attempt. It limits their logging, and delays no client. */
  readonly mistakes: LoginThrottle;
  /** Returns the authentication rules currently in effect. */
  rules(): AccessRules;
  ownNetworks(): readonly IpRange[];
  /** Cancels the statement of a session on this node, if the secret matches. */
  onCancelRequest(processId: number, secret: Uint8Array): void;
  /** Returns undefined unless the request can be forwarded to another node. Resolves once that node has handled it. */
  forwardCancel(processId: number, secret: Uint8Array): Promise<void> | undefined;
}

export interface LoginPorts {
  readonly host: LoginHost;
  readonly socket: StreamSocket;
  readonly decoder: FrontendDecoder;
  readonly encoder: BackendEncoder;
  readonly flush: () => void;
  /** Opens the session of an authenticated client. */
  open(admitted: Admitted): Promise<void>;
  /** Flushes pending output and closes the connection. */
  readonly leave: () => void;
}

export type Startup = Extract<StartupMessage, { kind: 'startup' }>;

/** Returns the protocol extensions that the client has asked for. None is supported. */
export function extensionsOf({ parameters }: Startup): string[] {
  return [...parameters.keys()].filter((name) => name.startsWith('_pq_.'));
}

export interface Admitted {
  readonly startup: Startup;
  readonly user: string;
  /** The database name that the client sent. */
  readonly database: string;
  /** The real name of the database, if the client sent an alias. Otherwise it equals `database`. */
  readonly admittedTo: string;
  /** See `SessionOptions.mustBeRole`. */
  readonly mustBeRole: boolean | undefined;
  readonly admittedAs: number | undefined;
  readonly unconfirmedRoles: number | undefined;
  readonly isSuperuser: boolean;
  readonly isReplication: boolean;
  readonly encryption: SessionEncryption | undefined;
  readonly systemUser: string | undefined;
}

/** State of a SCRAM exchange in progress. */
interface SaslState {
  readonly admitted: Admitted;
  readonly applicant: Applicant;
  /** Undefined until the client has chosen a SASL mechanism. */
  exchange: PasswordExchange | undefined;
  isFirst: boolean;
}

export class ClientLogin {
  readonly #ports: LoginPorts;
  #sasl: SaslState | undefined;
  #encryption: Encryption | undefined;
  /** The likely reason to log if the client disconnects now, since clients give no reason themselves. */
  #disconnectReason: string | undefined;
  #user: string | undefined;
  #database = '';
  #resolved: ClientNames | undefined;
  #isLogged = false;

  constructor(ports: LoginPorts) {
    this.#ports = ports;
  }

  /** Returns the role and the real name of the database for a session, and otherwise what the client has claimed. */
  names(hasSession: boolean): ClientNames {
    if (hasSession && this.#resolved !== undefined) return this.#resolved;
    return { user: this.#user ?? '', database: this.#database };
  }

  /** Handles the next message. Returns false if it is not complete yet. Any error thrown here closes the connection. */
  next(): MaybePromise<void> | false {
    const { decoder } = this.#ports;
    if (this.#sasl !== undefined) {
      const proof = decoder.nextSaslMessage();
      return proof === undefined ? false : this.#onSaslMessage(this.#sasl, proof);
    }
    const message = decoder.nextStartup();
    return message === undefined ? false : this.#onStartup(message);
  }

  /** Called when the client is sent a fatal error during login. Logs the reason, unless one is already logged. */
  onRefused(reason: string): void {
    if (!this.#isLogged) this.#note(reason);
  }

  /** Called when the connection closes before a session was opened. */
  onDisconnected(): void {
    if (this.#disconnectReason !== undefined && !this.#isLogged) this.#note(this.#disconnectReason);
  }

  #onStartup(message: StartupMessage): MaybePromise<void> {
    const { encoder, host, socket, leave } = this.#ports;
    switch (message.kind) {
      case 'ssl':
        if (socket.canEncrypt && this.#encryption === undefined) return this.#startRequestedTls();
        // Decline TLS. The client either continues unencrypted or disconnects.
        if (!socket.canEncrypt) this.#disconnectReason = HAS_NO_TLS;
        encoder.byte(0x4e);
        return undefined;
      case 'gssenc':
        encoder.byte(0x4e);
        return undefined;
      case 'cancel': {
        this.#disconnectReason = undefined;
        // Clients wait for the close before their next statement, so that the request cannot cancel that one.
        const forwarded = host.forwardCancel(message.processId, message.secret);
        if (forwarded !== undefined) return forwarded.then(leave);
        host.onCancelRequest(message.processId, message.secret);
        leave();
        return undefined;
      }
      case 'http':
        this.#disconnectReason =
          'the client sent HTTP to the SQL port: use the port set by --http-port';
        socket.write(answerToHttp(NO_HTTP));
        leave();
        return undefined;
      case 'tls':
        if (socket.canEncrypt && this.#encryption === undefined) return this.#startDirectTls();
        this.#disconnectReason = HAS_NO_TLS;
        socket.write(NO_TLS);
        leave();
        return undefined;
      case 'startup':
        return this.#identify(message);
    }
  }

  #startRequestedTls(): Promise<void> {
    const { decoder, encoder, flush } = this.#ports;
    // A man in the middle could have injected these bytes, which would later be treated as if they had arrived over
    // TLS.
    if (decoder.bufferedBytes() > 0) {
      throw fatal('08P01', 'received unencrypted data after SSL request', {
        detail:
          'This could be either a client-software bug or evidence of an attempted man-in-the-middle attack.',
      });
    }
    encoder.byte(0x53);
    flush();
    return this.#encrypt(NOTHING);
  }

  /**
   * Handles a direct TLS connection without an SSLRequest, which clients support since PostgreSQL 17. The client must
   * name the protocol through ALPN.
   */
  async #startDirectTls(): Promise<void> {
    await this.#encrypt(this.#ports.decoder.takeRest());
    if (this.#encryption === undefined || this.#encryption.protocol !== undefined) return;
    throw fatal(
      '08P01',
      'received direct SSL connection request without ALPN protocol negotiation extension',
    );
  }

  async #encrypt(received: Uint8Array): Promise<void> {
    const { socket, leave } = this.#ports;
    try {
      this.#encryption = await socket.encrypt(received);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.#log(`TLS handshake failed: ${error.message}`);
      leave();
    }
  }

  async #identify(startup: Startup): Promise<void> {
    const { host, socket, encoder } = this.#ports;
    const { minorVersion, parameters } = startup;
    const extensions = extensionsOf(startup);
    if (minorVersion > 0 || extensions.length > 0) encoder.negotiateVersion(extensions);
    this.#disconnectReason = undefined;
    const user = parameters.get('user') ?? '';
    this.#user = user;
    if (user === '') {
      throw fatal('28000', 'no PostgreSQL user name specified in startup packet');
    }
    const isReplication = asksForReplication(parameters.get('replication'));
    const database = parameters.get('database') || user;
    this.#database = database;
    if (isReplication) await host.sessions.confirmRoles();
    const isConfirmed = isReplication || (await confirmUnlessMonitor(host.sessions, user));
    const applicant = await host.sessions.applicant(user);
    const rules = host.rules();
    const caller: Caller = {
      user,
      databaseNames: applicant.databaseNames(database),
      address: addressOf(socket),
      isEncrypted: this.#encryption !== undefined,
      isMemberOf: (role) => applicant.isMemberOf(role),
      ownNetworks: () => host.ownNetworks(),
    };
    const rule = ruleFor(rules, caller);
    if (rule === undefined || rule.method === 'reject') throw this.#refusal(caller, database, rule);
    this.#checkCertificate(user, rule);
    const required = requirementsOf(rules, rule, { user, applicant, osUser: host.osUser });
    const { method, account, isAlias } = required;
    const isRecovery = isRecoveryLogin(rule, user);
    if (method === 'trust' && account.roleOid === undefined && !isRecovery)
      throw unknownRole(user, rules);
    const encryption = this.#encryption;
    const shown = encryption === undefined ? undefined : sessionEncryptionOf(encryption);
    const { isSuperuser } = applicant;
    const [admittedTo = database] = caller.databaseNames;
    this.#resolved = { user: applicant.roleName, database: admittedTo };
    const identity = method === 'cert' ? `CN=${user}` : user;
    const admitted = {
      startup,
      user,
      database,
      admittedTo,
      mustBeRole: isRecovery ? undefined : !isAlias,
      admittedAs: applicant.roleOid,
      unconfirmedRoles: isConfirmed ? undefined : applicant.rolesVersion,
      isSuperuser,
      isReplication,
      encryption: shown,
      systemUser: method === 'trust' ? undefined : `${method}:${identity}`,
    };
    if (method !== 'scram-sha-256' || socket.skipsPassword === true)
      return this.#ports.open(admitted);
    this.#sasl = { admitted, applicant: account, exchange: undefined, isFirst: true };
    this.#disconnectReason = KNOWS_NO_PASSWORD;
    const canBind = encryption?.binding !== undefined;
    encoder.sasl(10, canBind ? [BOUND_MECHANISM, MECHANISM] : [MECHANISM]);
    return undefined;
  }

  #checkCertificate(user: string, { method, clientCert }: AccessRule): void {
    const wanted = method === 'cert' ? 'verify-full' : clientCert;
    if (wanted === undefined) return;
    const client = this.#encryption?.client;
    if (client === undefined || client.problem !== undefined) {
      const problem = client?.problem ?? 'the client presented none';
      this.#log(`the client certificate is not valid: ${problem}`, user);
      const detail = client === undefined ? undefined : `The certificate is not valid: ${problem}.`;
      throw fatal('28000', 'connection requires a valid client certificate', { detail });
    }
    if (wanted === 'verify-ca' || client.name === user) return;
    const owner = client.name === undefined ? 'no role' : `"${client.name}"`;
    this.#log(`the client certificate was issued for ${owner}`, user);
    throw fatal('28000', `certificate authentication failed for user "${user}"`, {
      detail: `The certificate was issued for ${owner}.`,
    });
  }

  #refusal(caller: Caller, database: string, rule: AccessRule | undefined): SqlError {
    const { socket, host } = this.#ports;
    const { user, isEncrypted } = caller;
    const from = `host "${socket.address ?? '[local]'}"`;
    const how = isEncrypted ? 'SSL encryption' : 'no encryption';
    const who = `${from}, user "${user}", database "${database}", ${how}`;
    const reason =
      rule === undefined
        ? 'no authentication rule matches'
        : `rejected by the authentication rule on line ${rule.line}`;
    this.#log(reason, user);
    if (rule !== undefined) return fatal('28000', `pg_hba.conf rejects connection for ${who}`);
    const encrypted = isEncrypted
      ? undefined
      : ruleFor(host.rules(), { ...caller, isEncrypted: true });
    const hint =
      encrypted === undefined || encrypted.method === 'reject'
        ? undefined
        : socket.canEncrypt
          ? 'Connect with TLS: sslmode=require, or better verify-full.'
          : 'The authentication rules require TLS, but this node has no certificates.';
    return fatal('28000', `no pg_hba.conf entry for ${who}`, { hint });
  }

  #onSaslMessage(proving: SaslState, message: SaslReader): MaybePromise<void> {
    const { encoder } = this.#ports;
    this.#disconnectReason = undefined;
    if (proving.exchange === undefined) {
      const mechanism = message.string();
      const binding = this.#encryption?.binding;
      const isBound = mechanism === BOUND_MECHANISM && binding !== undefined;
      if (!isBound && mechanism !== MECHANISM) {
        throw new ProtocolError('client selected an invalid SASL authentication mechanism');
      }
      proving.exchange = proving.applicant.provePassword({ binding, isBound });
      if (message.int32() === -1) {
        // The client sent no initial response, so prompt it with an empty challenge.
        message.end();
        encoder.sasl(11, []);
        return undefined;
      }
    }
    const data = message.rest();
    if (proving.isFirst) {
      proving.isFirst = false;
      encoder.sasl(11, [proving.exchange.first(data)]);
      return undefined;
    }
    return this.#finish(proving, proving.exchange.final(data));
  }

  async #finish({ admitted, applicant }: SaslState, answer: string | undefined): Promise<void> {
    const { host, encoder, socket } = this.#ports;
    const { user } = admitted;
    const address = addressOf(socket);
    if (answer === undefined) this.#log(applicant.noPassword ?? 'the password is wrong', user);
    const waitMs = host.wrongTries.waitMs(address);
    if (waitMs > 0) await host.env.scheduler.sleep(waitMs);
    if (answer === undefined) {
      throw fatal('28P01', `password authentication failed for user "${user}"`);
    }
    encoder.sasl(12, [answer]);
    await this.#ports.open(admitted);
  }

  /**
   * Logs the full reason for a rejection, which the client is not told. The rejection delays later password attempts
   * from that address.
   */
  #log(reason: string, user?: string): void {
    const { host, socket } = this.#ports;
    this.#isLogged = true;
    noteRefusal(host, { address: socket.address, user, reason, by: 'sql' });
  }

  /** Logs a rejection that cannot be used to guess a password, and so does not delay later logins. */
  #note(reason: string): void {
    const { host, socket } = this.#ports;
    const wrongTries = host.mistakes;
    const refusal = { address: socket.address, user: this.#user, reason, by: 'sql' } as const;
    noteRefusal({ env: host.env, wrongTries }, refusal);
  }
}

function unknownRole(user: string, { areBuiltIn }: AccessRules): SqlError {
  const hint = `Connect as an existing role, or as "${SUPERUSER_ALIAS}" to create one.`;
  return fatal('28000', `role "${user}" does not exist`, { hint: areBuiltIn ? hint : undefined });
}

function sessionEncryptionOf({ version, cipher, client }: Encryption): SessionEncryption {
  const clientName = client?.problem === undefined ? client?.name : undefined;
  return { version, cipher, clientName };
}

function addressOf({ address }: StreamSocket): IpAddress | undefined {
  return address === undefined
    ? undefined
    : must(parseIp(address), `invalid IP address: ${address}`);
}

/** Interprets the startup parameter `replication`. A true Boolean value asks for physical replication. */
function asksForReplication(value = 'false'): boolean {
  if (value === 'database') return true;
  if (/^(false|off|no|0)$/i.test(value)) return false;
  if (/^(true|on|yes|1)$/i.test(value)) throw physicalReplicationRefused();
  throw new SqlError('22023', `invalid value for parameter "replication": "${value}"`, {
    hint: 'Valid values are: "false", 0, "database".',
  });
}

function fatal(
  sqlState: '08P01' | '28000' | '28P01',
  message: string,
  more: { detail?: string | undefined; hint?: string | undefined } = {},
): SqlError {
  return new SqlError(sqlState, message, { severity: 'FATAL', ...more });
}
