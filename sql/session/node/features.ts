/**
 * What a session calls in the features that lie above it: replication, the `coord` extension, backups and monitoring.
 * They import the session, and the session knows them only through these interfaces. sql/node connects the two.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import type { ExportedSnapshot } from '../../activity/known-session.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { SlotHooks } from '../../functions/session-hooks.ts';
import type { SubscriptionStatement } from '../../parser/ast/ast-subscriptions.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { Datum } from '../../types/datum.ts';
import type { ResultSink } from '../session-api.ts';
import type { CatalogContext, SessionContext } from '../state/session-context.ts';
import type { Behavior, StatementsByKind } from '../statements/statement-kinds.ts';
import type { CoordFunction } from './coord-function.ts';

export interface Features {
  readonly statements: FeatureStatements;
  /** Finds the implementation of a set-returning function in sql/functions/system/server-sets.ts. */
  readonly serverSet: (name: string) => ServerRows | undefined;
  readonly coordFunction: (symbol: string) => CoordFunction;
  readonly runCoordScript: (editor: SchemaEditor) => Steps<void>;
  readonly openReplication: (ctx: SessionContext) => SessionReplication;
  /** Returns the rows of `pg_subscription_rel`. */
  readonly subscribedTableRows: (ctx: CatalogContext, schema: SchemaSnapshot) => Steps<SystemRow[]>;
}

export type FeatureKind =
  | 'backup'
  | 'cancel backup'
  | 'show backups'
  | 'show backup jobs'
  | 'show backup tables'
  | 'verify backup'
  | 'restore'
  | 'show cluster status'
  | 'show ranges by table'
  | SubscriptionStatement['kind'];

export type FeatureStatements = { readonly [K in FeatureKind]: Behavior<StatementsByKind[K]> };

export type ServerRows = (
  ctx: SessionContext,
  args: readonly Datum[],
) => MaybePromise<Iterable<SystemRow>>;

/** The replication slots that one session holds, and the commands and functions that use them. */
export interface SessionReplication {
  hooks(): SlotHooks;
  /** Takes each query of a `replication=database` connection. Returns undefined if the text is SQL. */
  runCommand(text: string, sink: ResultSink): Steps<void> | undefined;
  /** Returns the snapshot that the last command has exported. */
  exported(): ExportedSnapshot | undefined;
  close(): void;
}
