/**
 * One client connection: its login (login/client-login.ts), then messages in order, each handled to its end before the next. Handling is
 * synchronous as far as nothing waits, so that a statement answered from memory is replied to in the turn in which
 * its message arrived.
 *
 * Output is flushed once per batch of input: when no whole message is left, at Flush, or when much has piled up. The
 * first of these waits for the end of the turn: a write wakes the client, which on a machine with few cores takes this
 * one's place to send its next message, while others wait for what this turn has for them. A client that does not read
 * makes `row` wait, and its next message too (backpressure), and one that sends faster than it is served is paused, so
 * neither direction buffers without bound. Nor does anybody wait without end: a client that takes nothing is left.
 *
 * A malformed message ends this connection with 08P01 and touches no other. What it does not do: SQL, types, and
 * transactions are the session's; listening and the registry of cancel keys are the server's.
 */
import type { MaybePromise } from '../base/maybe-promise.ts';
import { isPromise } from '../base/maybe-promise.ts';
import type { Counters } from '../base/counters.ts';
import type { Logger, Timer } from '../env/env.ts';
import type { StreamSocket } from '../env/sockets.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import type { Session, SessionFactory } from '../../sql/session/session-api.ts';
import { UTF8, textEncoding } from '../../sql/types/encoding.ts';
import { BackendEncoder } from './backend-encoder.ts';
import { errorFieldsOf } from './error-response.ts';
import { ExtendedProtocol } from './extended-protocol.ts';
import type { FrontendMessage } from './frontend-decoder.ts';
import { FrontendDecoder, ProtocolError } from './frontend-decoder.ts';
import type { Admitted, LoginHost } from './login/client-login.ts';
import { ClientLogin } from './login/client-login.ts';
import { parseStartupOptions } from './startup-options.ts';
import { WireSink } from './wire-sink.ts';

/** Input received and not handled beyond which the client is paused. */
const INPUT_BYTES_HIGH = 1024 * 1024;
/** The same for one that has not logged in. */
const LOGIN_BYTES_HIGH = 16 * 1024;
/** Query, FunctionCall, Sync: whatever comes of them, ReadyForQuery follows. */
const ENDING_IN_READY: readonly number[] = [0x51, 0x46, 0x53];
const SYNC_TYPE = 0x53;
/**
 * How long a client may take for each MiB that waits for it, where `tcp_user_timeout` says nothing: as long as there is
 * anything behind it, since its snapshot is not kept for longer.
 */
const TAKE_MAX_MS = 3_600_000;
const TAKE_BYTES = 1024 * 1024;
const SLOW_ANSWER_MS = 100;
const TIMER_MAX_MS = 2 ** 31 - 1;
/** The same, with what a login ends with: the startup packet, which has no type, or a password. */
const BEFORE_READY: readonly number[] = [...ENDING_IN_READY, 0, 0x70];

export interface ConnectionHost {
  readonly login: LoginHost;
  readonly sessions: SessionFactory;
  readonly log: Logger;
  readonly counters: Counters;
  readonly processId: number;
  readonly secret: Uint8Array;
  /** Has `flush` called at the end of the turn. */
  flushLater(connection: Connection): void;
  /** It has proven who it is, and is about to get a session. False: it has gone. Throws when there is no place left. */
  onAdmitted(isSuperuser: boolean): boolean;
  /** Logged in. */
  onOpened(): void;
  onClosed(): void;
}

export class Connection {
  readonly #socket: StreamSocket;
  readonly #host: ConnectionHost;
  readonly #decoder = new FrontendDecoder();
  readonly #encoder = new BackendEncoder();
  readonly #sink: WireSink;
  readonly #login: ClientLogin;
  #session: Session | undefined;
  #extended: ExtendedProtocol | undefined;
  #isHandling = false;
  #isPaused = false;
  /** The message that is handled, a COPY, waits for the next one. */
  #isInputWanted = false;
  #isClosed = false;
  /** Runs while the socket is full: nothing is done for the client until it has taken what there is. */
  #takeTimer: Timer | undefined;
  /** Runs when the client has ended its side, and wants to be taken for gone then. */
  #lostTimer: Timer | undefined;
  /** The client sends no more: once it is answered, the connection ends. */
  #isInputOver = false;
  /** What is encoded leaves at the end of the turn. */
  #isFlushDue = false;
  /** Since when the client waits for an answer; NaN: it does not. */
  #askedMs = NaN;
  /** After an error in the extended protocol: everything up to Sync is passed over. */
  #isSkipping = false;
  /** Ends the connection as soon as the client is between two transactions. */
  #farewell: SqlError | undefined;

  constructor(socket: StreamSocket, host: ConnectionHost) {
    this.#socket = socket;
    this.#host = host;
    this.#sink = new WireSink({
      encoder: this.#encoder,
      socket,
      flush: () => this.#flush(),
      nextMessage: () => this.#nextMessage(),
      lastType: () => this.#decoder.lastType,
      useEncoding: (name) => this.#useEncoding(name),
      log: host.log,
    });
    this.#login = new ClientLogin({
      socket,
      host: host.login,
      decoder: this.#decoder,
      encoder: this.#encoder,
      open: (admitted) => this.#open(admitted),
      flush: () => void this.#flush(),
      leave: () => this.#leave(),
    });
    socket.setHandlers({
      onData: (bytes) => this.#onData(bytes),
      onDrain: () => this.#onDrain(),
      onEnd: () => this.#onEnd(),
      onClose: () => this.#onClose(),
    });
  }

  get session(): Session | undefined {
    return this.#session;
  }

  cancel(): void {
    this.#session?.cancel();
  }

  /** Ends the connection with a FATAL error, as at shutdown (57P01) or a session timeout (25P03). */
  terminate(error: SqlError): void {
    if (this.#isClosed) return;
    if (this.#session === undefined) this.#login.onRefused(error.message);
    this.#encoder.abandon();
    this.#encoder.report('E', { ...errorFieldsOf(error, this.#host.log), severity: 'FATAL' });
    this.#leave();
  }

  /**
   * Ends the connection as `terminate` does, but not before the client has been told of all that it has begun: of what it
   * sends meanwhile nothing is done.
   */
  terminateBetween(error: SqlError): void {
    this.#farewell = error;
    if (!this.#isHandling) this.#pump();
  }

  /** Of two transactions: the last thing that the client was told is that the server is ready. */
  #isBetween(): boolean {
    return this.#session?.status === 'I' && BEFORE_READY.includes(this.#decoder.lastType);
  }

  #onEnd(): void {
    this.#isInputOver = true;
    this.#sink.onInputEnd();
    if (!this.#isBusy) {
      this.#leave();
      return;
    }
    // It may still wait for its answer, or have gone.
    const checkMs = this.#session?.patience.checkMs ?? 0;
    if (checkMs === 0) return;
    const { scheduler } = this.#host.login.env;
    const lost = new SqlError('08006', 'connection to client lost', { severity: 'FATAL' });
    this.#lostTimer = scheduler.after(checkMs, () => this.terminate(lost));
  }

  /** The client has taken all that there was. */
  #onDrain(): void {
    this.#takeTimer?.cancel();
    this.#takeTimer = undefined;
    this.#sink.onDrain();
    if (!this.#isHandling) this.#resume();
  }

  /** A message is being handled, or has to wait until the client takes what it was sent. */
  get #isBusy(): boolean {
    return this.#isHandling || this.#takeTimer !== undefined;
  }

  /** Sends what there is, and ends the connection. */
  #leave(): void {
    this.#flush();
    this.#socket.end();
    this.#onClose();
  }

  #onData(bytes: Buffer): void {
    if (this.#isClosed) return;
    // NB: the answers before go first: a statement whose results have not been sent may still be run again.
    if (this.#isFlushDue) this.#flush();
    if (Number.isNaN(this.#askedMs) && this.#session !== undefined) {
      this.#askedMs = this.#host.login.env.clock.monotonicMs();
    }
    this.#decoder.push(bytes);
    this.#host.counters.sqlBytesReceived += bytes.length;
    this.#sink.onInput();
    if (!this.#isHandling) this.#pump();
    this.#checkInput();
  }

  #useEncoding(name: string): void {
    const encoding = textEncoding(name) ?? UTF8;
    this.#decoder.encoding = encoding;
    this.#encoder.encoding = encoding;
  }

  /** Pauses and resumes the client by what waits to be handled. A long message is let in whole. */
  #checkInput(): void {
    const isHigh =
      this.#isBusy &&
      !this.#isInputWanted &&
      this.#decoder.bufferedBytes() > this.#inputBytesHigh();
    if (isHigh === this.#isPaused) return;
    this.#isPaused = isHigh;
    if (isHigh) this.#socket.pause();
    else this.#socket.resume();
  }

  #inputBytesHigh(): number {
    return this.#session === undefined ? LOGIN_BYTES_HIGH : INPUT_BYTES_HIGH;
  }

  #nextMessage(): FrontendMessage | undefined {
    const message = this.#decoder.next();
    if (message !== undefined) this.#host.counters.sqlMessages++;
    this.#isInputWanted = message === undefined;
    this.#checkInput();
    return message;
  }

  #ready(session: Session | undefined): void {
    this.#notify(session);
    this.#encoder.readyForQuery(session?.status ?? 'I');
  }

  #notify(session: Session | undefined): void {
    for (const each of session?.notifications() ?? []) this.#encoder.notification(each);
  }

  /** While a message is handled they wait for its end. */
  #onNotified(): void {
    if (this.#isBusy || this.#isClosed) return;
    this.#notify(this.#session);
    if (this.#encoder.length > 0) this.#flushLater();
  }

  /** Handles messages until none is whole or one has to wait. */
  #pump(): void {
    while (!this.#isClosed) {
      if (this.#farewell !== undefined && this.#isBetween()) {
        this.terminate(this.#farewell);
        return;
      }
      if (this.#takeTimer !== undefined) return;
      try {
        const handled = this.#handleNext();
        if (handled === false) break;
        if (isPromise(handled)) {
          this.#isHandling = true;
          void handled.then(this.#onHandled, this.#onFailed);
          return;
        }
      } catch (error) {
        this.#onError(error);
      }
    }
    if (this.#isInputOver) {
      this.#leave();
      return;
    }
    this.#notify(this.#session);
    if (this.#encoder.length > 0) this.#flushLater();
  }

  #flushLater(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#host.flushLater(this);
  }

  /** Sends the answers that have waited for the end of the turn. */
  flush(): void {
    if (this.#isFlushDue) this.#flush();
  }

  readonly #onHandled = (): void => this.#resume();
  readonly #onFailed = (error: unknown): void => {
    this.#onError(error);
    this.#resume();
  };

  #resume(): void {
    this.#isHandling = false;
    this.#isInputWanted = false;
    if (this.#isClosed) return;
    this.#pump();
    this.#checkInput();
  }

  /** False: there is no whole message. */
  #handleNext(): MaybePromise<void> | false {
    const session = this.#session;
    const extended = this.#extended;
    if (session === undefined || extended === undefined) return this.#login.next();
    const message = this.#decoder.next();
    if (message === undefined) return false;
    this.#host.counters.sqlMessages++;
    return this.#onMessage(message, session, extended);
  }

  #onMessage(
    message: FrontendMessage,
    session: Session,
    extended: ExtendedProtocol,
  ): MaybePromise<void> {
    if (message.kind === 'terminate') {
      this.#leave();
      return undefined;
    }
    if (message.kind === 'sync') {
      this.#isSkipping = false;
      const synced = session.sync();
      if (isPromise(synced)) return this.#readyAfter(synced.then(() => extended.onSynced()));
      extended.onSynced();
      this.#ready(session);
      return undefined;
    }
    if (this.#isSkipping) return undefined;
    switch (message.kind) {
      case 'query':
        return this.#onQuery(message.text, session);
      case 'flush':
        this.#flush();
        return undefined;
      case 'functionCall':
        throw new SqlError('0A000', 'function calls of the protocol are not supported', {
          hint: 'Call the function in a SELECT.',
        });
      case 'copyData':
      case 'copyDone':
      case 'copyFail':
        // Left over from a COPY that has failed: the client had not heard of it yet.
        return undefined;
      default:
        return extended.handle(message);
    }
  }

  async #readyAfter(synced: Promise<void>): Promise<void> {
    try {
      await synced;
    } catch (error) {
      this.#report(error);
    }
    this.#ready(this.#session);
  }

  #onQuery(text: string, session: Session): MaybePromise<void> {
    this.#sink.useSimpleProtocol(session);
    let done: MaybePromise<void>;
    try {
      done = session.simpleQuery(text, this.#sink);
    } catch (error) {
      this.#report(error);
      this.#ready(session);
      return undefined;
    }
    if (isPromise(done)) return this.#readyAfter(done);
    this.#ready(session);
    return undefined;
  }

  async #open({
    startup,
    user,
    database,
    admittedTo,
    mustBeRole,
    isSuperuser,
    encryption,
  }: Admitted): Promise<void> {
    const { minorVersion, parameters } = startup;
    // What is named by itself overrides what stands among the options.
    const rest = new Map([...parseStartupOptions(parameters.get('options') ?? ''), ...parameters]);
    for (const name of ['user', 'database', 'options', 'replication']) rest.delete(name);
    const extensions = [...parameters.keys()].filter((name) => name.startsWith('_pq_.'));
    for (const name of extensions) rest.delete(name);
    if (!this.#host.onAdmitted(isSuperuser)) return;
    const session = await this.#host.sessions.open({
      user,
      mustBeRole,
      database,
      admittedTo,
      parameters: rest,
      processId: this.#host.processId,
      remote: this.#socket.remote,
      local: this.#socket.local,
      encryption,
      onFatal: (error) => this.terminate(error),
      onNotified: () => this.#onNotified(),
    });
    if (this.#isClosed) {
      session.close();
      return;
    }
    this.#host.onOpened();
    this.#session = session;
    this.#extended = new ExtendedProtocol({
      session,
      sink: this.#sink,
      out: this.#encoder,
      input: this.#decoder,
      nextMessage: () => this.#nextMessage(),
      terminate: (error) => this.terminate(asFatal(error, this.#host.log)),
      report: (error) => this.#report(error),
      isClosed: () => this.#isClosed,
    });
    if (minorVersion > 0 || extensions.length > 0) this.#encoder.negotiateVersion(extensions);
    this.#encoder.authenticationOk();
    for (const [name, value] of session.reportedParameters()) {
      if (name === 'client_encoding') this.#useEncoding(value);
      this.#encoder.parameterStatus(name, value);
    }
    this.#encoder.backendKeyData(this.#host.processId, this.#host.secret);
    this.#ready(session);
  }

  /** An error that ended the handling of a message. */
  #onError(error: unknown): void {
    if (this.#isClosed) return;
    const isFatal = this.#session === undefined || error instanceof ProtocolError;
    if (isFatal) {
      this.terminate(asFatal(error, this.#host.log));
      return;
    }
    const { lastType } = this.#decoder;
    // NB: a message that is passed over unread cannot fail.
    if (this.#isSkipping && lastType !== SYNC_TYPE) return;
    this.#session?.fail();
    this.#report(error);
    // Everything else that fails is a step of the extended protocol.
    this.#isSkipping = !ENDING_IN_READY.includes(lastType);
    if (!this.#isSkipping) this.#ready(this.#session);
  }

  #report(error: unknown): void {
    this.#encoder.abandon();
    const fields = errorFieldsOf(error, this.#host.log);
    this.#encoder.report('E', fields);
    if (fields.severity === 'FATAL') this.#leave();
  }

  #flush(): boolean {
    this.#isFlushDue = false;
    if (this.#isClosed || this.#encoder.length === 0) return true;
    const bytes = this.#encoder.take();
    if (!this.#isHandling && !Number.isNaN(this.#askedMs)) this.#countAnswer();
    this.#host.counters.sqlFlushes++;
    this.#host.counters.sqlBytesSent += bytes.length;
    const isRoom = this.#socket.write(bytes);
    if (!isRoom) this.#waitForClient();
    if (this.#socket.bufferedBytes() === 0) this.#encoder.giveBack();
    return isRoom;
  }

  #countAnswer(): void {
    const { counters, login } = this.#host;
    const ms = login.env.clock.monotonicMs() - this.#askedMs;
    this.#askedMs = NaN;
    counters.sqlAnswers++;
    counters.sqlAnswerMs += ms;
    if (ms > SLOW_ANSWER_MS) counters.sqlAnswersSlow++;
  }

  #waitForClient(): void {
    if (this.#takeTimer !== undefined) return;
    const { scheduler, log } = this.#host.login.env;
    const waiting = this.#socket.bufferedBytes();
    const forEachMs = this.#session?.patience.takeMs || TAKE_MAX_MS;
    const takeMs = Math.min(forEachMs * Math.ceil(waiting / TAKE_BYTES), TIMER_MAX_MS);
    this.#takeTimer = scheduler.after(takeMs, () => {
      const { address } = this.#socket;
      log.warn({ address, takeMs, waiting }, 'sql: a client is left: it does not take its answer');
      this.#socket.destroy();
      this.#onClose();
    });
  }

  #onClose(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#takeTimer?.cancel();
    this.#lostTimer?.cancel();
    this.#sink.onClose();
    if (this.#session === undefined) this.#login.onLeft();
    this.#session?.close();
    this.#host.onClosed();
  }
}

function asFatal(error: unknown, log: Logger): SqlError {
  if (error instanceof SqlError) return error;
  const { sqlState, message } = errorFieldsOf(error, log);
  return new SqlError(sqlState === '08P01' ? '08P01' : 'XX000', message, { severity: 'FATAL' });
}
