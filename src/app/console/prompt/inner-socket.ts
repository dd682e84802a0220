/**
 * An in-process connection to this node's SQL server, on behalf of an HTTP client. The server sees that client's
 * address and whether it used TLS. Authentication rules, passwords, connection limits and logging therefore treat it as
 * a direct connection. It never presents a client certificate.
 */
import { must } from '../../../../base/assert.ts';
import { withPort } from '../../../../base/ip-address.ts';
import type { DialHandlers } from '../../../../base/env/dialer.ts';
import type { Scheduler } from '../../../../base/env/env.ts';
import type { Encryption, SocketHandlers, StreamSocket } from '../../../../base/env/sockets.ts';
import type { PlainSocket } from '../../client/client-connection.ts';
import type { Caller } from '../calls.ts';

/** The high-water mark for backpressure. Above it, the server waits for the next event-loop iteration. */
const BUFFERED_BYTES_HIGH = 64 * 1024;

export class InnerSocket implements StreamSocket {
  readonly address: string;
  readonly remote: string;
  readonly local = undefined;
  readonly #encryption: Caller['encryption'];
  readonly #scheduler: Scheduler;
  #client: DialHandlers | undefined;
  #handlers: SocketHandlers | undefined;
  #buffered: Buffer[] = [];
  #bufferedBytes = 0;
  #isClosed = false;
  /** True while the connection logs in or runs a report's query. The statistics of clients leave that out. */
  isConsoleWork = false;
  readonly isUntracked = (): boolean => this.isConsoleWork;

  constructor({ address, encryption }: Caller, scheduler: Scheduler) {
    this.address = address;
    this.remote = withPort(address, 0);
    this.#encryption = encryption;
    this.#scheduler = scheduler;
  }

  /** Returns the client's end of the connection. */
  dial(client: DialHandlers): PlainSocket {
    this.#client = client;
    return {
      write: (bytes) =>
        this.#scheduler.defer(() => {
          if (!this.#isClosed) this.#handlers?.onData(bytes);
        }),
      close: () => this.destroy(),
    };
  }

  write(bytes: Uint8Array): boolean {
    if (this.#buffered.length === 0) this.#scheduler.defer(() => this.#deliver());
    this.#buffered.push(Buffer.from(bytes));
    this.#bufferedBytes += bytes.length;
    return this.#bufferedBytes <= BUFFERED_BYTES_HIGH;
  }

  #deliver(): void {
    const [buffered, wasFull] = [this.#buffered, this.#bufferedBytes > BUFFERED_BYTES_HIGH];
    this.#buffered = [];
    this.#bufferedBytes = 0;
    for (const bytes of buffered) this.#client?.onData(bytes);
    if (wasFull && !this.#isClosed) this.#handlers?.onDrain();
  }

  bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  pause(): void {
    // Nothing to pause: the client sends one message and then waits for the response.
  }

  resume(): void {
    // Nothing to resume, because `pause` has no effect.
  }

  end(): void {
    this.destroy();
  }

  /** Closes the connection. Bytes that the server has already written are still delivered. */
  destroy(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#scheduler.defer(() => {
      this.#handlers?.onClose();
      this.#client?.onClose('the session has ended');
    });
  }

  setHandlers(handlers: SocketHandlers): void {
    this.#handlers = handlers;
  }

  get canEncrypt(): boolean {
    return this.#encryption !== undefined;
  }

  encrypt(): Promise<Encryption> {
    const { version, cipher } = must(this.#encryption);
    return Promise.resolve({
      version,
      cipher,
      protocol: undefined,
      binding: undefined,
      client: undefined,
    });
  }
}
