/** Syntax trees of the statements that take, list and verify backups. */
import type { StorageParameter } from './ast-schema.ts';
import type { AsOf } from './ast.ts';

export type BackupStatement =
  | Backup
  | CancelBackup
  | ShowBackups
  | ShowBackupJobs
  | ShowBackupTables
  | VerifyBackup;

export interface Backup {
  readonly kind: 'backup';
  readonly location: string;
  readonly options: readonly StorageParameter[];
  readonly position: number;
}
export interface CancelBackup {
  readonly kind: 'cancel backup';
  readonly location: string;
  readonly position: number;
}
export interface ShowBackups {
  readonly kind: 'show backups';
  readonly location: string;
  readonly position: number;
}
interface ShowBackupJobs {
  readonly kind: 'show backup jobs';
  readonly position: number;
}
export interface ShowBackupTables {
  readonly kind: 'show backup tables';
  readonly location: string;
  readonly asOf: AsOf | undefined;
  readonly options: readonly StorageParameter[];
  readonly position: number;
}
export interface VerifyBackup {
  readonly kind: 'verify backup';
  readonly location: string;
  readonly options: readonly StorageParameter[];
  readonly position: number;
}
