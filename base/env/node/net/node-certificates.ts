/**
 * The certificates that a node presents and trusts, for both peers and SQL clients. The files are polled while the node
 * runs, and new connections use changed certificates within seconds. Invalid files produce a warning, and the previous
 * certificates stay in use.
 */
import type { X509Certificate } from 'node:crypto';
import { constants } from 'node:crypto';
import tls from 'node:tls';
import type { Clock, Logger, Scheduler, Timer } from '../../env.ts';
import type { CertificateFiles } from './certificate-files.ts';
import { CertificateError, formatTime, readCertificates } from './certificate-files.ts';

export interface CertificatePorts {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly log: Logger;
}

export interface CertificateStatus {
  /** When the first certificate in the chain expires, in Unix milliseconds. */
  readonly expiresMs: number;
  /** A warning that tells the operator what to do, or undefined if no action is needed yet. */
  readonly warning: string | undefined;
}

const POLL_MS = 5000;
const DAY_MS = 86_400_000;
/** How long before expiry the warning starts. */
const WARNING_MS = 30 * DAY_MS;

export class NodeCertificates {
  readonly #dir: string;
  readonly #host: string | undefined;
  readonly #ports: CertificatePorts;
  #files: CertificateFiles;
  #contexts: Contexts;
  /** Why the files on disk are invalid, if they are. The previous certificates then stay in use. */
  #problem: string | undefined;
  #lastWarning: string | undefined;
  #timer: Timer | undefined;

  /**
   * Loads the certificates and keeps polling the files until `close`. `host` is the name under which other nodes dial
   * this one. Rejects with `CertificateError`.
   */
  static async open(
    dir: string,
    host: string | undefined,
    ports: CertificatePorts,
  ): Promise<NodeCertificates> {
    const files = await readCertificates(dir, { nowMs: ports.clock.wallMs(), host });
    return new NodeCertificates(dir, host, { files, ports });
  }

  private constructor(
    dir: string,
    host: string | undefined,
    of: { files: CertificateFiles; ports: CertificatePorts },
  ) {
    this.#dir = dir;
    this.#host = host;
    this.#ports = of.ports;
    this.#files = of.files;
    this.#contexts = contextsOf(of.files);
    this.#warnAndScheduleReload();
  }

  /**
   * The TLS context for SQL clients, which requires TLS 1.2 or newer. Read it for each connection, because it changes
   * on reload.
   */
  get forClients(): tls.SecureContext {
    return this.#contexts.forClients;
  }

  /**
   * The TLS options for either end of a peer connection. Read them for each connection, because they change on reload.
   */
  get forPeers(): tls.SecureContextOptions {
    return this.#contexts.forPeers;
  }

  get own(): X509Certificate {
    return this.#files.own;
  }

  get status(): CertificateStatus {
    return { expiresMs: this.#files.expiresMs, warning: this.#warning() };
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Reloads the files, and switches to them if they are valid. Otherwise returns why they are not. */
  async reload(): Promise<string | undefined> {
    try {
      const nowMs = this.#ports.clock.wallMs();
      const files = await readCertificates(this.#dir, { nowMs, host: this.#host });
      this.#problem = undefined;
      if (isSame(files, this.#files)) return undefined;
      this.#contexts = contextsOf(files);
      this.#files = files;
      const until = formatTime(files.expiresMs);
      this.#ports.log.info({ until }, 'certificates: loaded the new certificate files');
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
      this.#problem = error.message;
    }
    return this.#problem;
  }

  #warnAndScheduleReload(): void {
    const warning = this.#warning();
    // Some warnings quote the current time. Comparing them without the time of day logs each problem once, and again
    // every day.
    const subject = warning?.replace(/ \d\d:\d\d UTC/g, '');
    if (subject !== this.#lastWarning && warning !== undefined) {
      this.#ports.log.warn({}, `certificates: ${warning}`);
    }
    this.#lastWarning = subject;
    this.#timer = this.#ports.scheduler.after(POLL_MS, () => {
      void this.reload().then(() => {
        if (this.#timer !== undefined) this.#warnAndScheduleReload();
      });
    });
  }

  #warning(): string | undefined {
    const { expiresMs, expiringFile, renewal } = this.#files;
    const leftMs = expiresMs - this.#ports.clock.wallMs();
    const until = formatTime(expiresMs);
    if (this.#problem !== undefined) {
      const state =
        leftMs > 0
          ? `the previous certificates stay in use until ${until}`
          : 'new connections have no valid certificate until this is fixed';
      return `${this.#problem}; ${state}`;
    }
    if (leftMs >= WARNING_MS) return undefined;
    const days = Math.floor(leftMs / DAY_MS);
    return `${expiringFile} expires in ${days} day${days === 1 ? '' : 's'}, on ${until}: ${renewal}`;
  }
}

interface Contexts {
  readonly forClients: tls.SecureContext;
  readonly forPeers: tls.SecureContextOptions;
}

/**
 * Session tickets are disabled, so that every connection presents its certificate. Renegotiation is disabled, because
 * TLS 1.2 could otherwise change keys mid-connection.
 */
const CLIENT_TLS_OPTIONS = constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION;

function contextsOf({ ca, certificate: cert, key }: CertificateFiles): Contexts {
  return {
    forClients: tls.createSecureContext({
      ca,
      cert,
      key,
      minVersion: 'TLSv1.2',
      secureOptions: CLIENT_TLS_OPTIONS,
    }),
    forPeers: { ca, cert, key, minVersion: 'TLSv1.3', secureOptions: constants.SSL_OP_NO_TICKET },
  };
}

function isSame(a: CertificateFiles, b: CertificateFiles): boolean {
  return a.ca === b.ca && a.certificate === b.certificate && a.key === b.key;
}
