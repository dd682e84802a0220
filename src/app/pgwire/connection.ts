/**
 * One client connection. After login (`login/client-login.ts`), messages are handled in order, each to completion
 * before the next. Handling is synchronous unless something has to wait, so a statement served from memory is answered
 * in the event-loop iteration in which it arrived. On an overloaded node, a request first waits for its turn
 * (request-queue.ts).
 *
 * Output is flushed when no complete message is left, on a Flush message, or when much has accumulated. In the first
 * case the flush waits for the end of the iteration. A write wakes the client process, which on a machine with few
 * cores would preempt the node while other clients still wait.
 *
 * Backpressure bounds the buffers in both directions. If the client does not read, result rows and its next message
 * wait. If it sends faster than it is served, its socket is paused. A client that stops reading is disconnected after a
 * timeout. Large buffers count against the SQL budget (memory/connection-memory.ts).
 *
 * A framing error closes this connection with 08P01 and affects no other. SQL, types and transactions belong to the
 * session. Listening and cancel keys belong to the server.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Counters } from '../../../base/counters.ts';
import type { Logger, Timer } from '../../../base/env/env.ts';
import type { StreamSocket } from '../../../base/env/sockets.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type { ClientTimeouts, Session, SessionFactory } from '../../../sql/session/session-api.ts';
import { UTF8, textEncoding } from '../../../sql/types/text/encoding.ts';
import type { ErrorFields } from './backend-encoder.ts';
import { BackendEncoder } from './backend-encoder.ts';
import type { ClientStatistics } from './client-statistics.ts';
import { errorFieldsOf } from './error-response.ts';
import { ExtendedProtocol } from './extended-protocol.ts';
import type { FrontendMessage } from './frontend-decoder.ts';
import { FrontendDecoder, ProtocolError } from './frontend-decoder.ts';
import type { Admitted, LoginHost } from './login/client-login.ts';
import { ClientLogin, extensionsOf } from './login/client-login.ts';
import { parseStartupOptions } from './startup-options.ts';
import { WireSink } from './wire-sink.ts';
import type { RequestQueue } from './request-queue.ts';
import { BACKLOG_STEP_BYTES, ConnectionMemory, LONG_PIPELINE } from './memory/connection-memory.ts';
import type { UploadQueue } from './memory/upload-queue.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The socket is paused when more than this much received input is waiting to be handled. */
const INPUT_BYTES_HIGH = threshold('connection.INPUT_BYTES_HIGH', 1024 * 1024, 32);
/** The lower limit on unhandled input for a client that has not logged in yet, or whose request is queued. */
const WAITING_BYTES_HIGH = threshold('connection.WAITING_BYTES_HIGH', 16 * 1024, 16);
/** Message types that are always answered with ReadyForQuery, even after an error: Query, FunctionCall and Sync. */
const ENDING_IN_READY: readonly number[] = [0x51, 0x46, 0x53];
const SYNC_TYPE = 0x53;
const EXECUTE_TYPE = 0x45;
/**
 * Time allowed for a client to read each MiB of pending output, unless `tcp_user_timeout` is set. It equals the default
 * retention of a snapshot, after which the query could not continue anyway.
 */
const WRITE_TIMEOUT_MS = 3_600_000;
const WRITE_TIMEOUT_UNIT_BYTES = 1024 * 1024;
const TIMER_MAX_MS = 2 ** 31 - 1;
/**
 * Message types after which the server has sent ReadyForQuery. They include the last message of a login: the startup
 * packet (type 0 here) or a SASL response.
 */
const BEFORE_READY: readonly number[] = [...ENDING_IN_READY, 0, 0x70];
/** CopyData, CopyDone and CopyFail. They belong to the request before them. */
const COPY_TYPES: readonly number[] = [0x64, 0x63, 0x66];

export interface ConnectionHost {
  readonly login: LoginHost;
  readonly sessions: SessionFactory;
  readonly log: Logger;
  readonly counters: Counters;
  readonly statistics: ClientStatistics;
  readonly requests: RequestQueue;
  readonly uploads: UploadQueue;
  readonly processId: number;
  readonly secret: Uint8Array;
  /** Schedules a call of the connection's `flush` for the end of the event-loop iteration. */
  flushLater(connection: Connection): void;
  /**
   * Claims a connection slot after authentication, before the session is opened. Returns false if the client has
   * disconnected, and throws if no slot is free.
   */
  onAdmitted(isSuperuser: boolean): boolean;
  /** Called once the client has logged in and has a session. */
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
  #memory: ConnectionMemory | undefined;
  /** The node's SQL budget. After login, it counts this connection while `#isHandling` is true. */
  #budget = { busyConnections: 0 };
  /** The session's timeouts that the socket was last given. */
  #timeouts: ClientTimeouts | undefined;
  #isHandling = false;
  #isPaused = false;
  /** The Bind messages since the last Sync or Query. */
  #bindCount = 0;
  /** True while the message being handled, such as a `COPY`, is waiting for more input. */
  #isInputWanted = false;
  #isClosed = false;
  /**
   * Write timeout, set while the socket's send buffer is full. No further messages are handled until the client has
   * read its output.
   */
  #writeTimer: Timer | undefined;
  /**
   * Set when the client closes its side during a statement. It terminates the connection after
   * `client_connection_check_interval`.
   */
  #lostTimer: Timer | undefined;
  /** True once the client has closed its side. The connection ends after the pending messages are answered. */
  #isInputOver = false;
  /** True if a flush is scheduled for the end of the event-loop iteration. */
  #isFlushDue = false;
  /** Monotonic time since which the client has been waiting for a response, or NaN if it is not waiting. */
  #requestStartMs = NaN;
  /** True after an error in the extended protocol. Messages are then discarded until the next Sync. */
  #isSkipping = false;
  /** True if the last request was a Query message. */
  #isAfterQuery = false;
  /** True from the arrival of a notification until the session's notifications are taken. */
  #hasNotifications = false;
  /** If set, the connection is terminated with this error as soon as it is between two transactions. */
  #pendingTermination: SqlError | undefined;

  constructor(socket: StreamSocket, host: ConnectionHost) {
    this.#socket = socket;
    this.#host = host;
    this.#sink = new WireSink({
      encoder: this.#encoder,
      socket,
      flush: () => this.#flush(),
      write: (bytes) => void this.#write(bytes),
      sendNoticesLater: () => host.flushLater(this),
      isSocketFull: () => this.#writeTimer !== undefined,
      nextMessage: (mergesCopyData) => this.#nextMessage(mergesCopyData),
      disconnect: () => this.#flushAndClose(),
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
      leave: () => this.#flushAndClose(),
    });
    socket.setHandlers({
      onData: this.#onData.bind(this),
      onDrain: () => this.#onDrain(),
      onEnd: () => this.#onEnd(),
      onClose: () => this.#onClose(),
    });
  }

  get session(): Session | undefined {
    return this.#session;
  }

  cancel(): void {
    // Only a running statement can be canceled.
    if (this.#host.requests.remove(this.#onTurn)) this.#onTurn();
    this.#session?.cancel();
  }

  /** Ends the connection with a FATAL error, as at shutdown (57P01) or a session timeout (25P03). */
  terminate(error: SqlError): void {
    if (this.#isClosed) return;
    if (this.#session === undefined) this.#login.onRefused(error.message);
    this.#sendError({ ...errorFieldsOf(error, this.#host.log), severity: 'FATAL' });
  }

  /**
   * Terminates the connection once it is between two transactions. The client first gets the result of everything it
   * has started, and nothing that it sends after that point is executed.
   */
  terminateWhenIdle(error: SqlError): void {
    this.#pendingTermination = error;
    this.#session?.prepareToClose?.();
    if (!this.#isHandling) this.#pump();
  }

  /**
   * Checks whether the connection is between two transactions: no transaction is open, and the last request was
   * answered with ReadyForQuery.
   */
  #isBetweenTransactions(): boolean {
    const { lastType } = this.#decoder;
    const isAnswered = COPY_TYPES.includes(lastType)
      ? this.#isAfterQuery
      : BEFORE_READY.includes(lastType);
    return this.#session?.status === 'I' && isAnswered;
  }

  #onEnd(): void {
    this.#isInputOver = true;
    this.#sink.onInputEnd();
    if (!this.#isBusy) {
      this.#flushAndClose();
      return;
    }
    this.#session?.onInputEnd?.();
    // The client may have only half-closed the socket and still be waiting for its response, or it may be gone.
    const checkMs = this.#session?.timeouts.checkMs ?? 0;
    if (checkMs === 0) return;
    const { scheduler } = this.#host.login.env;
    const lost = new SqlError('08006', 'connection to client lost', { severity: 'FATAL' });
    this.#lostTimer = scheduler.after(checkMs, () => this.terminate(lost));
  }

  #onDrain(): void {
    this.#writeTimer?.cancel();
    this.#writeTimer = undefined;
    this.#memory?.releaseOutput();
    this.#sink.onDrain();
    if (!this.#isHandling) this.#resume();
  }

  /** True while a message is being handled, or while the connection waits for the client to read its output. */
  get #isBusy(): boolean {
    return this.#isHandling || this.#writeTimer !== undefined;
  }

  /** Flushes pending output and closes the connection. */
  #flushAndClose(): void {
    this.#sink.dropHeld();
    this.#flush();
    this.#socket.end();
    this.#onClose();
  }

  #onData(bytes: Buffer): void {
    if (this.#isClosed) return;
    // Flush earlier responses now. The postponed flush could also send results of the next statement, which then could
    // no longer be retried.
    if (this.#isFlushDue) this.#flush();
    if (Number.isNaN(this.#requestStartMs) && this.#session !== undefined) {
      this.#requestStartMs = this.#host.login.env.clock.monotonicMs();
    }
    this.#decoder.push(bytes);
    this.#host.counters.sqlBytesReceived += bytes.length;
    if (this.#isHandling) this.#sink.onInput();
    if (!this.#isHandling) this.#pump();
    if (this.#isPaused || !this.#decoder.isDrained) this.#checkInput();
  }

  #useEncoding(name: string): void {
    const encoding = textEncoding(name) ?? UTF8;
    this.#decoder.encoding = encoding;
    this.#encoder.encoding = encoding;
  }

  #memoryOfBuffers(): ConnectionMemory | undefined {
    if (this.#memory !== undefined || this.#isClosed) return this.#memory;
    const memory = this.#session?.openMemory?.();
    if (memory === undefined) return undefined;
    const ports = { memory, uploads: this.#host.uploads, decoder: this.#decoder };
    return (this.#memory = new ConnectionMemory({ ...ports, onRoom: () => this.#checkInput() }));
  }

  /** Applies backpressure: pauses the socket while a long message waits for memory, or too much input is queued. */
  #checkInput(): void {
    if (this.#isClosed) return;
    if (this.#decoder.longBytes > 0) this.#memoryOfBuffers()?.coverLongMessage();
    const isHigh =
      (this.#memory?.isWaiting === true && this.#decoder.missingBytes > 0) ||
      (this.#isBusy && !this.#isInputWanted && this.#isBacklogFull());
    if (isHigh === this.#isPaused) return;
    this.#isPaused = isHigh;
    if (isHigh) this.#socket.pause();
    else this.#socket.resume();
  }

  #isBacklogFull(): boolean {
    const bytes = this.#decoder.bufferedBytes();
    if (this.#session === undefined || this.#session.isQueued)
      return bytes >= WAITING_BYTES_HIGH.value;
    if (bytes > INPUT_BYTES_HIGH.value) return true;
    return (
      bytes >= BACKLOG_STEP_BYTES.value && this.#memoryOfBuffers()?.tryCoverBacklog(bytes) === false
    );
  }

  #nextMessage(mergesCopyData?: boolean): FrontendMessage | undefined {
    const message = this.#decoder.next(mergesCopyData);
    if (message !== undefined) this.#host.counters.sqlMessages++;
    this.#isInputWanted = message === undefined;
    if (this.#isInputWanted) this.#session?.noteClientWait();
    this.#checkInput();
    return message;
  }

  #ready(session: Session | undefined): void {
    if (this.#hasNotifications) this.#notify(session);
    this.#sink.ready(session?.status ?? 'I');
    this.#memory?.releaseInput();
  }

  #notify(session: Session | undefined): void {
    if (session?.status !== 'I') return;
    this.#hasNotifications = false;
    for (const each of session.notifications()) this.#encoder.notification(each);
  }

  /** Sends pending notifications. While a message is being handled, they wait until it is finished. */
  #onNotified(): void {
    this.#hasNotifications = true;
    if (this.#isBusy || this.#isClosed) return;
    this.#notify(this.#session);
    if (this.#encoder.length > 0) this.#flushLater();
  }

  /** Handles messages until no complete one is left or one has to wait. */
  #pump(hasTurn = false): void {
    for (; !this.#isClosed; hasTurn = false) {
      if (this.#pendingTermination !== undefined && this.#isBetweenTransactions()) {
        this.terminate(this.#pendingTermination);
        return;
      }
      if (this.#writeTimer !== undefined) return;
      const decoder = this.#decoder;
      if (decoder.isDrained) break;
      const session = this.#session;
      const { lastType } = decoder;
      const isNewRequest =
        lastType === EXECUTE_TYPE
          ? !this.#isSkipping && !decoder.isSyncNext()
          : BEFORE_READY.includes(lastType);
      const needsTurn = isNewRequest && !hasTurn && session !== undefined && decoder.hasMessage();
      if (needsTurn && !this.#host.requests.admits() && !this.#mayPass(session)) {
        this.#queue(session);
        return;
      }
      try {
        const handled = this.#handleNext();
        if (handled === false) break;
        if (handled instanceof Promise) {
          this.#isHandling = true;
          this.#budget.busyConnections++;
          void handled.then(this.#onHandled, this.#onFailed);
          return;
        }
      } catch (error) {
        this.#onError(error);
      }
    }
    if (this.#isInputOver) {
      this.#flushAndClose();
      return;
    }
    // Pipelined statements are answered without `#ready`.
    if (this.#memory !== undefined && this.#decoder.lastType === SYNC_TYPE)
      this.#memory.releaseInput();
    if (this.#hasNotifications) this.#notify(this.#session);
    if (this.#encoder.length > 0) this.#flushLater();
  }

  #mayPass(session: Session): boolean {
    return session.hasPriority === true && this.#host.requests.mayPass();
  }

  /** Queues the connection, because this event-loop iteration has no time for its next request. */
  #queue(session: Session): void {
    const isInTransaction = session.status !== 'I' || this.#decoder.lastType === EXECUTE_TYPE;
    session.isQueued = true;
    this.#isHandling = true;
    this.#budget.busyConnections++;
    this.#host.requests.add(this.#onTurn, isInTransaction, session.hasPriority);
  }

  readonly #onTurn = (): void => {
    if (this.#session !== undefined) this.#session.isQueued = false;
    this.#resume(true);
  };

  #flushLater(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#host.flushLater(this);
  }

  /** Sends the output whose flush was postponed to the end of the event-loop iteration. */
  flush(): void {
    if (this.#isFlushDue) this.#flush();
    if (this.#sink.areNoticesDue) this.#sink.sendNotices();
  }

  readonly #onHandled = (): void => this.#resume();
  readonly #onFailed = (error: unknown): void => {
    this.#onError(error);
    this.#resume();
  };

  #resume(hasTurn = false): void {
    if (this.#isHandling) this.#budget.busyConnections--;
    this.#isHandling = false;
    this.#isInputWanted = false;
    if (this.#isClosed) return;
    this.#pump(hasTurn);
    if (this.#isPaused || !this.#decoder.isDrained) this.#checkInput();
  }

  /** Handles the next message. Returns false if no complete message has arrived. */
  #handleNext(): MaybePromise<void> | false {
    const session = this.#session;
    const extended = this.#extended;
    if (session === undefined || extended === undefined) return this.#login.next();
    if (this.#decoder.lastType === SYNC_TYPE) this.#bindCount = 0;
    const message = this.#decoder.next(false);
    if (message === undefined) {
      // A long message that will be ignored must not wait for memory.
      if (this.#isSkipping || COPY_TYPES.includes(this.#decoder.longType))
        this.#decoder.refuseLong();
      return false;
    }
    this.#host.counters.sqlMessages++;
    // Ignore leftovers of a failed `COPY`. The client sent them before it received the error.
    if (message.kind === 'copyData' || message.kind === 'copyDone' || message.kind === 'copyFail')
      return undefined;
    this.#isAfterQuery = message.kind === 'query';
    if (message.kind === 'terminate') {
      this.#flushAndClose();
      return undefined;
    }
    if (message.kind === 'sync') {
      this.#isSkipping = false;
      const synced = session.sync();
      if (synced instanceof Promise) return this.#readyAfter(synced.then(this.#onSynced));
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
        return thenMaybe(extended.callFunction(message), this.#onCalled);
      case 'parse':
        return extended.parse(message);
      case 'bind':
        if (++this.#bindCount >= LONG_PIPELINE.value) this.#memoryOfBuffers()?.coverPipeline();
        return extended.bind(message);
      case 'describe':
        return extended.describe(message);
      case 'execute':
        return extended.execute(message);
      case 'close':
        extended.close(message);
        return undefined;
    }
  }

  readonly #onSynced = (): void => this.#extended?.onSynced();
  readonly #onCalled = (): void => this.#ready(this.#session);

  async #readyAfter(synced: Promise<void>): Promise<void> {
    try {
      await synced;
    } catch (error) {
      this.#report(error);
    }
    this.#ready(this.#session);
  }

  #onQuery(text: string, session: Session): MaybePromise<void> {
    this.#bindCount = 0;
    this.#sink.useSimpleProtocol(session);
    let done: MaybePromise<void>;
    try {
      done = session.simpleQuery(text, this.#sink);
    } catch (error) {
      this.#report(error);
      this.#ready(session);
      return undefined;
    }
    if (done instanceof Promise) return this.#readyAfter(done);
    this.#ready(session);
    return undefined;
  }

  async #open({
    startup,
    user,
    database,
    admittedTo,
    mustBeRole,
    admittedAs,
    unconfirmedRoles,
    isSuperuser,
    isReplication,
    encryption,
    systemUser,
  }: Admitted): Promise<void> {
    const { parameters } = startup;
    // A startup parameter overrides a setting of the same name in `options`.
    const rest = new Map([...parseStartupOptions(parameters.get('options') ?? ''), ...parameters]);
    for (const name of ['user', 'database', 'options', 'replication']) rest.delete(name);
    for (const name of extensionsOf(startup)) rest.delete(name);
    if (!this.#host.onAdmitted(isSuperuser)) return;
    const session = await this.#host.sessions.open({
      user,
      mustBeRole,
      admittedAs,
      unconfirmedRoles,
      database,
      admittedTo,
      parameters: rest,
      isReplication,
      processId: this.#host.processId,
      remote: this.#socket.remote,
      isUntracked: this.#socket.isUntracked,
      local: this.#socket.local,
      encryption,
      systemUser,
      onFatal: (error) => this.terminate(error),
      onNotified: () => this.#onNotified(),
    });
    if (this.#isClosed) {
      session.close();
      return;
    }
    this.#host.onOpened();
    this.#session = session;
    const budget = session.openMemory?.().node ?? { busyConnections: 0 };
    budget.busyConnections += this.#budget.busyConnections;
    this.#budget = budget;
    session.clientWait = () => {
      if (this.#writeTimer !== undefined) return 'ClientWrite';
      return this.#isInputWanted ? 'ClientRead' : undefined;
    };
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
    this.#encoder.authenticationOk();
    for (const [name, value] of session.reportedParameters()) {
      if (name === 'client_encoding') this.#useEncoding(value);
      this.#encoder.parameterStatus(name, value);
    }
    this.#encoder.backendKeyData(this.#host.processId, this.#host.secret);
    this.#ready(session);
  }

  /** Handles an error thrown while decoding or handling a message. */
  #onError(error: unknown): void {
    if (this.#isClosed) return;
    const isFatal = this.#session === undefined || error instanceof ProtocolError;
    if (isFatal) {
      this.terminate(asFatal(error, this.#host.log));
      return;
    }
    const { lastType } = this.#decoder;
    // A message that is being discarded until Sync must not cause another error, even if it is malformed.
    if (this.#isSkipping && lastType !== SYNC_TYPE) return;
    this.#session?.fail();
    this.#report(error);
    // Any other message belongs to the extended protocol, where an error discards messages until Sync.
    this.#isSkipping = !ENDING_IN_READY.includes(lastType);
    if (!this.#isSkipping) this.#ready(this.#session);
  }

  #report(error: unknown): void {
    this.#sendError(errorFieldsOf(error, this.#host.log));
  }

  #sendError(fields: ErrorFields): void {
    const isLogin = this.#session === undefined;
    if (!this.#isClosed && this.#socket.isUntracked?.() !== true)
      this.#host.statistics.countError(fields.sqlState, this.#login.names(!isLogin), isLogin);
    this.#encoder.abandon();
    this.#sink.dropHeld();
    if (fields.severity !== 'FATAL') this.#sink.beginResults();
    this.#encoder.report('E', fields);
    if (fields.severity === 'FATAL') this.#flushAndClose();
  }

  #flush(): boolean {
    this.#isFlushDue = false;
    if (this.#isClosed || this.#encoder.length === 0 || this.#sink.isHolding) return true;
    if (!this.#isHandling && !Number.isNaN(this.#requestStartMs)) this.#countAnswer();
    const isRoom = this.#write(this.#encoder.take());
    if (this.#socket.bufferedBytes() === 0) this.#encoder.giveBack();
    return isRoom;
  }

  #write(bytes: Buffer): boolean {
    const timeouts = this.#session?.timeouts;
    if (timeouts !== undefined && timeouts !== this.#timeouts) {
      this.#timeouts = timeouts;
      this.#socket.setSilenceLimits?.(timeouts.keepaliveIdleMs, timeouts.takeMs);
    }
    this.#host.counters.sqlFlushes++;
    this.#host.counters.sqlBytesSent += bytes.length;
    const isRoom = this.#socket.write(bytes);
    if (!isRoom) this.#waitForClient();
    return isRoom;
  }

  #countAnswer(): void {
    const { statistics, login } = this.#host;
    if (this.#socket.isUntracked?.() !== true)
      statistics.countResponse(login.env.clock.monotonicMs() - this.#requestStartMs);
    this.#requestStartMs = NaN;
  }

  #waitForClient(): void {
    if (this.#writeTimer !== undefined) return;
    this.#session?.noteClientWait();
    const { scheduler, log } = this.#host.login.env;
    const waiting = this.#socket.bufferedBytes();
    this.#memoryOfBuffers()?.coverOutput(waiting);
    const forEachMs = this.#session?.timeouts.takeMs || WRITE_TIMEOUT_MS;
    const takeMs = Math.min(
      forEachMs * Math.ceil(waiting / WRITE_TIMEOUT_UNIT_BYTES),
      TIMER_MAX_MS,
    );
    this.#writeTimer = scheduler.after(takeMs, () => {
      const { address } = this.#socket;
      log.warn(
        { address, takeMs, waiting },
        'sql: closing the connection of a client that is not reading its results',
      );
      this.#socket.destroy();
      this.#onClose();
    });
  }

  #onClose(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#writeTimer?.cancel();
    this.#lostTimer?.cancel();
    if (this.#host.requests.remove(this.#onTurn)) this.#budget.busyConnections--;
    this.#sink.onClose();
    this.#memory?.close();
    if (this.#session === undefined) this.#login.onDisconnected();
    this.#session?.close();
    this.#host.onClosed();
  }
}

function asFatal(error: unknown, log: Logger): SqlError {
  if (error instanceof SqlError) return error;
  const { sqlState, message } = errorFieldsOf(error, log);
  return new SqlError(sqlState === '08P01' ? '08P01' : 'XX000', message, { severity: 'FATAL' });
}
