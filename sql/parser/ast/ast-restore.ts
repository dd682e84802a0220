/** The syntax tree of RESTORE. */
import type { StorageParameter } from './ast-schema.ts';
import type { AsOf, QualifiedName } from './ast.ts';

export interface RestoredTable {
  readonly name: QualifiedName;
  readonly newName: QualifiedName | undefined;
}

export type RestoreTarget =
  | { readonly kind: 'tables'; readonly tables: readonly RestoredTable[] }
  | { readonly kind: 'database'; readonly name: string; readonly newName: string | undefined }
  | { readonly kind: 'cluster' };

export interface RestoreStatement {
  readonly kind: 'restore';
  readonly target: RestoreTarget;
  readonly location: string;
  readonly asOf: AsOf | undefined;
  readonly options: readonly StorageParameter[];
  readonly position: number;
}
