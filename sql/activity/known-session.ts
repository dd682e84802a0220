/** What a session shows of itself to other sessions, on this node and on others. */
import type { Timestamp } from '../../base/timestamp.ts';
import type { TableUse } from '../../base/kv/lock-queue.ts';
import type { CopyCounts } from '../exec/copy/copy-counts.ts';
import type { CopyProgress } from '../exec/online/copy-ports.ts';
import type { Cancellation } from '../../base/cancellation.ts';

/** The TLS details that `pg_stat_ssl` shows. */
export interface SessionEncryption {
  /** Protocol version, such as `TLSv1.3`. */
  readonly version: string;
  readonly cipher: string;
  /** The common name in the client's certificate, if it presented a valid one. */
  readonly clientName: string | undefined;
}

/** A session as other sessions can see and signal it. */
export interface KnownSession {
  /** OID of the session's database. */
  readonly database: number;
  readonly user: string;
  readonly remote: string | undefined;
  readonly encryption: SessionEncryption | undefined;
  /** Returns the session user, ignoring SET ROLE. */
  readonly role: () => { readonly oid: number; readonly isSuperuser: boolean };
  cancel(): void;
  terminate(): void;
  readonly activity: () => SessionActivity;
  /** Returns the objects that own the session's locks, as keys for `KvClient.txnIds`. */
  readonly lockOwners: () => readonly unknown[];
  /** Returns the token of its statements, which lists their waits. */
  readonly cancellation: () => Cancellation;
  /** Makes the session resolve its user again, after roles or privileges have changed. */
  readonly renewUser: () => void;
}

/** The `wait_event` of a statement that waits for input from its client, or for the client to read its output. */
export type ClientWait = 'ClientRead' | 'ClientWrite';

/** A session's activity, as `pg_stat_activity` shows it. Times are Unix milliseconds. */
export interface SessionActivity {
  readonly state: 'active' | 'idle' | 'idle in transaction' | 'idle in transaction (aborted)';
  /** The running query, or the last one if the session is idle. */
  readonly query: string;
  readonly applicationName: string;
  readonly startedMs: number;
  readonly queryMs: number;
  readonly transactionMs: number | undefined;
  readonly transaction: ReportedTransaction | undefined;
  /** The progress of any online schema change. The name is part of the peer protocol. */
  readonly indexBuild: SchemaProgress | undefined;
  readonly clientWait?: ClientWait | undefined;
  readonly isReplication?: boolean | undefined;
  /** The snapshot that CREATE_REPLICATION_SLOT has exported. */
  readonly slotSnapshot?: ExportedSnapshot | undefined;
  /** Releases before 6 do not send it. */
  readonly copy?: Readonly<CopyCounts> | undefined;
}

/** Progress of a schema change that runs concurrently with writers. */
export interface SchemaProgress extends Partial<CopyProgress> {
  readonly tableId: number;
  readonly indexOid: number;
  readonly rowCount: number;
  /** The command tag. The backfill of one index has neither this nor the other optional fields. */
  readonly command?: string;
}

export interface ReportedTransaction {
  readonly id: string;
  readonly uses: readonly TableUse[];
  readonly tableLocks: readonly TableLock[];
  readonly hasChanges: boolean;
  /** Releases before 8 do not send it. */
  readonly reservationReasons?: readonly string[] | undefined;
  readonly exported?: ExportedSnapshot | undefined;
}

export interface TableLock {
  readonly tableId: number;
  /** PostgreSQL's name for the lock mode, such as `ShareLock`. */
  readonly mode: string;
}

/** A transaction exports one snapshot, however often it calls the function. */
export interface ExportedSnapshot {
  /** The node id, the timestamp and a random number, in hexadecimal and separated by hyphens. */
  readonly id: string;
  readonly ts: Timestamp;
  readonly isSerializable: boolean;
  readonly isReadOnly: boolean;
}
