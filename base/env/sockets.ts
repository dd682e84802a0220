/** Byte-stream sockets for SQL clients: the minimal TCP and TLS interface that the wire protocol needs. */

/** The negotiated parameters of a TLS connection. */
export interface Encryption {
  /** The TLS version, such as `TLSv1.3`. */
  readonly version: string;
  readonly cipher: string;
  /** The protocol negotiated through ALPN, or undefined if the client offered none. */
  readonly protocol: string | undefined;
  /**
   * The `tls-server-end-point` channel binding of RFC 5929. Undefined if the server certificate's signature algorithm
   * defines none.
   */
  readonly binding: Uint8Array | undefined;
  /** The client's certificate, or undefined if it presented none. */
  readonly client: ClientCertificate | undefined;
}

export interface ClientCertificate {
  /** The certificate's common name. */
  readonly name: string | undefined;
  /** Why the certificate is invalid. Undefined if it is valid and signed by a CA that this node trusts. */
  readonly problem: string | undefined;
}

export interface StreamSocket {
  /** The client's IP address, or undefined for a Unix socket. */
  readonly address: string | undefined;
  /** The client's address and port, such as `127.0.0.1:40312`. */
  readonly remote: string | undefined;
  /** The server's address and port. */
  readonly local: string | undefined;
  /** Set by the console. Returns true while the connection logs in or runs a report's query. */
  readonly isUntracked?: () => boolean;
  /** Set by `quorate/testing` for its own in-memory connections, and for a driver that has already logged in. */
  readonly skipsPassword?: boolean;
  /**
   * Queues bytes for sending. Returns false if the buffer exceeds the high-water mark, and the caller should then wait
   * for `onDrain`. The bytes must not be modified until `bufferedBytes` is 0.
   */
  write(bytes: Uint8Array): boolean;
  /** Returns the number of queued bytes not yet handed to the kernel. */
  bufferedBytes(): number;
  /** Stops `onData` calls until `resume`, which applies backpressure to the client. */
  pause(): void;
  resume(): void;
  /** Flushes the queued bytes, then closes the connection. */
  end(): void;
  /** Closes the connection immediately, without flushing. */
  destroy(): void;
  setHandlers(handlers: SocketHandlers): void;
  /**
   * Sets how soon the connection closes if the client's machine vanishes: the idle time before keepalive probes, and
   * the time for which output may stay unacknowledged, or 0 for the default. Only network sockets have this method.
   */
  setSilenceLimits?(keepaliveIdleMs: number, unacknowledgedMs: number): void;
  readonly canEncrypt: boolean;
  /**
   * Upgrades the connection to TLS and keeps the same handlers. `received` holds any handshake bytes that were already
   * read. If the handshake fails, the connection is closed and this rejects with the `QuorateError` 'tls_failed'.
   */
  encrypt(received: Uint8Array): Promise<Encryption>;
}

export interface SocketHandlers {
  onData(bytes: Buffer): void;
  onDrain(): void;
  /**
   * Called when the client has finished sending, although it may still read. The handler must eventually close the
   * socket.
   */
  onEnd(): void;
  /** Called once when the connection closes. No handler is called afterward. */
  onClose(): void;
}

/** A host and port, where the host `*` means all interfaces, or the path of a Unix socket. */
export type ListenAddress =
  | { readonly host: string; readonly port: number }
  | { readonly path: string };

export interface Listener {
  /** The port being listened on, or 0 for a Unix socket. */
  readonly port: number;
  close(): Promise<void>;
}

export interface Sockets {
  /** Returns this machine's addresses in CIDR notation, such as `10.1.2.3/8`. */
  ownNetworks(): readonly string[];
  /** Starts listening. Rejects with the `QuorateError` 'port_taken' if the port or path is in use. */
  listen(address: ListenAddress, onSocket: (socket: StreamSocket) => void): Promise<Listener>;
}
