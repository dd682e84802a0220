/** The port for connections that a node opens as a client of another database. */

export interface ClientTls {
  /**
   * The trusted CA certificates. If set, the server's certificate and host name are verified. If omitted, any
   * certificate is accepted.
   */
  readonly ca?: string | undefined;
  readonly skipsHostCheck?: boolean;
  /** The client's certificate and private key, in PEM. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

export interface DialedSocket {
  /** Queues bytes for sending, also before the connection is established. */
  write(bytes: Uint8Array): void;
  /** Stops `onData` calls until `resume`, which applies backpressure to the server. */
  pause(): void;
  resume(): void;
  /** Sends the queued bytes if that is possible without waiting, and closes the connection. */
  close(): void;
  /** Upgrades the connection to TLS. Resolves to the `tls-server-end-point` channel binding, if there is one. */
  encrypt(tls: ClientTls): Promise<Uint8Array | undefined>;
}

export interface DialHandlers {
  /** The handler may keep the bytes. */
  onData(bytes: Buffer): void;
  /** Called once, when the connection has failed or ended. `cause` is the system's error, if there is one. */
  onClose(reason: string, cause?: Error): void;
}

export interface Dialer {
  /** Connects to a TCP port or a Unix socket. The connection closes if the server's machine vanishes. */
  dial(
    address: { readonly host: string; readonly port: number } | { readonly path: string },
    handlers: DialHandlers,
  ): DialedSocket;
  /** Reads a certificate or key that a connection string names. Rejects with an error that says why it cannot. */
  readPem(path: string): Promise<string>;
  /** Returns the certificates of the public CAs, in PEM. */
  systemRoots(): string;
}
