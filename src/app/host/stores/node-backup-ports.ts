/** The `BackupPorts` of a real node. Creating them does no I/O. */
import { promisify } from 'node:util';
import zlib from 'node:zlib';
import type { BackupPorts, ObjectStore } from '../../../../base/env/object-store.ts';
import { parseBackupLocation, unknownKeyError } from '../../../../base/kv/backup-location.ts';
import type { BackupErrorCode } from '../../../../base/kv/backups.ts';
import { BackupError } from '../../../../base/kv/backups.ts';
import type { BackupSettings } from '../../node/config.ts';
import { DEFAULT_S3_REGION } from '../../node/config.ts';
import { AwsCredentials } from './aws-credentials.ts';
import { BackupDirectory } from './backup-directory.ts';
import { DirectoryStore } from './directory-store.ts';
import { FileQueue } from './file-queue.ts';
import { HttpRoutes } from './http-routes.ts';
import { RetryBoard } from './retry-board.ts';
import type { CredentialSource, S3Timeouts } from './s3-client.ts';
import { S3Client, TIMEOUTS } from './s3-client.ts';
import { S3Retries } from './s3-retries.ts';
import { S3Store } from './s3-store.ts';
import type { S3Credentials } from './secret-files.ts';
import { parseCertificates, parseCredentials, parseKey, readSecretFile } from './secret-files.ts';
import { Slots } from '../../../../base/slots.ts';

/** With the one thread of the directory's queue, this leaves one of the pool's four for the Raft log and LevelDB. */
const COMPRESSION_THREADS = 2;
/** zlib returns to the event loop for each chunk of output, so a chunk should hold a whole block. */
const CHUNK_BYTES_MAX = 4 << 20;

export class NodeBackupPorts implements BackupPorts {
  readonly retries = new RetryBoard();
  readonly #settings: BackupSettings;
  readonly #dataDir: string;
  readonly #timeouts: S3Timeouts;
  readonly #directoryQueue: FileQueue;
  /** A stalled backup directory must not block the keys and credentials for S3. */
  readonly #secretsQueue = new FileQueue();
  readonly #compression = new Slots(COMPRESSION_THREADS);
  #s3: S3Client | undefined;

  /** `timeouts` replaces the usual ones, for the directory as well. */
  constructor(settings: BackupSettings, dataDir: string, timeouts?: Partial<S3Timeouts>) {
    this.#settings = settings;
    this.#dataDir = dataDir;
    this.#timeouts = { ...TIMEOUTS, ...timeouts };
    this.#directoryQueue = new FileQueue(timeouts?.idleMs);
  }

  open(text: string, mayRetryLong: () => boolean = () => false): ObjectStore {
    const location = parseBackupLocation(text);
    const required = (value: string | undefined, flag: string): string => {
      if (value !== undefined) return value;
      throw new BackupError(
        'not_configured',
        `cannot use "${location.canonical}": the node was started without ${flag}`,
        `Start every node with ${flag}.`,
      );
    };
    const { backupDir, backupS3Endpoint } = this.#settings;
    if (location.kind === 'file') {
      const directory = new BackupDirectory(required(backupDir, '--backup-dir'), this.#dataDir);
      return new DirectoryStore(location, directory, this.#directoryQueue);
    }
    const endpoint = required(backupS3Endpoint, '--backup-s3-endpoint');
    const client = (this.#s3 ??= this.#newS3Client(endpoint, location.canonical));
    return new S3Store(
      location,
      client,
      new S3Retries(location.canonical, client, this.retries, mayRetryLong),
    );
  }

  #newS3Client(endpoint: string, location: string): S3Client {
    const { backupS3Region: region = DEFAULT_S3_REGION, backupS3Ca: ca } = this.#settings;
    const routes = new HttpRoutes(this.#settings.backupS3Proxy);
    return new S3Client({
      endpoint,
      region,
      isVirtualHosted: this.#settings.backupS3Addressing === 'virtual',
      routes,
      credentials: this.#credentialSource(routes, region, location),
      ca: async () => (ca === undefined ? ca : this.#read('--backup-s3-ca', ca, parseCertificates)),
      timeouts: this.#timeouts,
    });
  }

  /** `location` is for the error message. */
  #credentialSource(routes: HttpRoutes, region: string, location: string): CredentialSource {
    const { backupS3CredentialSource: source, backupS3Credentials: file } = this.#settings;
    if (source === 'aws') return new AwsCredentials(routes, region, this.#timeouts.idleMs);
    if (file !== undefined)
      return { get: () => this.#read('--backup-s3-credentials', file, parseCredentials) };
    const credentials = environmentCredentials(location);
    return { get: () => Promise.resolve(credentials) };
  }

  async key(name: string): Promise<Uint8Array> {
    const file = this.#settings.backupKeys?.find((key) => key.name === name)?.file;
    if (file === undefined) throw unknownKeyError(name);
    return this.#read(`--backup-key ${name}`, file, parseKey, 'wrong_key');
  }

  async #read<T>(
    flag: string,
    file: string,
    parse: (content: Buffer) => T,
    code: BackupErrorCode = 'store_denied',
  ): Promise<T> {
    try {
      return parse(await this.#secretsQueue.call((steps) => steps.run(() => readSecretFile(file))));
    } catch (error) {
      const hint = 'Repair the file on every node. The nodes reread it without a restart.';
      throw new BackupError(code, `${flag}: ${(error as Error).message}`, hint);
    }
  }

  async deflate(bytes: Uint8Array): Promise<Buffer> {
    const options = { level: zlib.constants.Z_BEST_SPEED, chunkSize: chunkFor(bytes.length) };
    const packed = await this.#compression.run(() => promisify(zlib.deflateRaw)(bytes, options));
    // The result is a view of the much larger chunk, which the caller would keep in memory.
    return Buffer.from(packed);
  }

  async inflate(bytes: Uint8Array, sizeBytes: number): Promise<Buffer> {
    const options = { maxOutputLength: Math.max(1, sizeBytes), chunkSize: chunkFor(sizeBytes) };
    const plain = await this.#compression.run(() => promisify(zlib.inflateRaw)(bytes, options));
    if (plain.length !== sizeBytes) throw new Error('unexpected size after decompression');
    return plain;
  }
}

function environmentCredentials(location: string): S3Credentials {
  const unusable = (reason: string): BackupError =>
    new BackupError(
      'not_configured',
      `cannot use "${location}": the node was started without --backup-s3-credentials, and ${reason}`,
      'Start every node with --backup-s3-credentials, with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in its environment, or with --backup-s3-credential-source aws to use an AWS profile or role.',
    );
  const valueOf = (name: string, isRequired = true): string => {
    const value = process.env[name]?.trim() ?? '';
    if (value === '' && isRequired) throw unusable(`${name} is not set`);
    // The error of an invalid header would quote the secret.
    if (/[^ -~]/.test(value)) throw unusable(`${name} has a character that is not printable ASCII`);
    return value;
  };
  const keys = {
    accessKeyId: valueOf('AWS_ACCESS_KEY_ID'),
    secretAccessKey: valueOf('AWS_SECRET_ACCESS_KEY'),
  };
  const sessionToken = valueOf('AWS_SESSION_TOKEN', false);
  return sessionToken === '' ? keys : { ...keys, sessionToken };
}

function chunkFor(sizeBytes: number): number {
  return Math.min(CHUNK_BYTES_MAX, sizeBytes + 1024);
}
