/** Runs schema changes on `LocalKv` without a session, for tests of the catalog and of row writers. */
import { CatalogCache } from '../../sql/catalog/store/catalog-cache.ts';
import type { TableDescriptor } from '../../sql/catalog/descriptors.ts';
import { BOOTSTRAP } from '../../sql/catalog/roles/roles-descriptor.ts';
import { TxnCatalog } from '../../sql/catalog/store/txn-catalog.ts';
import { FOLD_CONTEXT } from '../../sql/compile/fold-context.ts';
import { TableRewrite } from '../../sql/exec/tables/table-rewrite.ts';
import { KINDS } from '../../sql/objects/all-kinds.ts';
import { truncate } from '../../sql/objects/table/truncate.ts';
import { parseStatements } from '../../sql/parser/parse.ts';
import { printExpression } from '../../sql/parser/print/print.ts';
import { alterTable } from '../../sql/objects/table/alter-table.ts';
import { createIndex } from '../../sql/objects/table/indexes/create-index.ts';
import { dropObjects } from '../../sql/objects/drop-statement.ts';
import { createTableWithInheritance } from '../../sql/objects/table/partitions/inheritance-create.ts';
import { ObjectIds } from '../../sql/ddl/object-ids.ts';
import { SchemaEditor } from '../../sql/ddl/schema-editor.ts';
import { createSchemaWith } from '../../sql/objects/schema/schema-elements.ts';
import { createSequence } from '../../sql/objects/sequence/sequence-change.ts';
import { TEXT } from '../../sql/types/sql-type.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import type { Steps } from '../../base/steps.ts';
import { run, wait } from '../../base/steps.ts';
import type { LocalKv } from './local-kv.ts';

export interface SchemaBench {
  readonly txn: KvTxn;
  readonly catalog: TxnCatalog;
  readonly notices: string[];
  ddl(text: string): Promise<void>;
  table(name: string): Promise<TableDescriptor>;
  commit(): Promise<void>;
}

const LOCK = { strength: 'update', wait: 'block', timeoutMs: 0 } as const;

export function schemaBench(kv: LocalKv, cache = new CatalogCache()): SchemaBench {
  const { signal } = new AbortController();
  const txn = kv.begin({ txnMaxBytes: 1e8, signal });
  const catalog = new TxnCatalog(txn, kv, cache, { signal });
  const notices: string[] = [];
  const ports = { signal, workMemBytes: 1e8, pause: () => undefined };
  const rows = new TableRewrite({
    ...ports,
    kv,
    txn,
    format: FOLD_CONTEXT,
    checkPredicate: () => () => true,
  });
  const editor = new SchemaEditor({
    catalog,
    txn,
    lock: LOCK,
    searchPath: ['public'],
    rows,
    expressions: {
      defaultSql: (expr) => printExpression(expr),
      checkSql: (expr) => printExpression(expr),
      generatedSql: (expr) => printExpression(expr),
      indexExpression: (expr) => ({ sql: printExpression(expr), type: TEXT }),
      indexCondition: (expr) => printExpression(expr),
      withType: (table) => table,
      columnsOf: () => [],
      constantOf: (sql) => wait(sql === '7' ? 7 : undefined),
      valueOf: () => () => null,
      view: () => {
        throw new Error('views are tested with whole sessions');
      },
      standardBody: ({ body, name }) => ({ sql: body, uses: [], written: body, label: name }),
      triggerCondition: (expr) => ({ sql: printExpression(expr), uses: [] }),
      policyCondition: (expr) => ({ sql: printExpression(expr), uses: [] }),
      parameterDefault: (expr) => ({ sql: printExpression(expr), uses: [] }),
      domainCheckSql: (expr) => printExpression(expr),
      keepingLiterals: () => {
        throw new Error('migrations are tested with whole sessions');
      },
      rowFilter: (expr) => ({ sql: printExpression(expr), columns: [] }),
      conversion: () => () => null,
      valueCheck: () => () => undefined,
    },
    clusterVersion: () => kv.clusterVersion(),
    unsettled: new Map(),
    republished: new Map(),
    objectIds: new ObjectIds(kv),
    buildLater: undefined,
    hasPendingEvents: () => false,
    isChanging: () => false,
    takeTurn: () => wait(undefined),
    truncating: (_tables, truncate) => truncate(),
    kinds: KINDS,
    checkBody: () => wait(undefined),
    currentSetting: () => '',
    uniqueInt: () => kv.uniqueInt(),
    nodes: () => kv.nodes(),
    at: (_position, work) => work(),
    notice: (sqlState, message) => notices.push(`${sqlState} ${message}`),
    warn: (sqlState, message) => notices.push(`${sqlState} ${message}`),
    user: { oid: BOOTSTRAP, sessionOid: BOOTSTRAP, login: 'quorate' },
    settingOf: ({ name = '' }) => ({ name, value: undefined }),
    timestampOf: () => 0n,
    randomBytes: (count) => new Uint8Array(count),
    pause: () => Promise.resolve(),
    copySequenceState: (row) => wait(row),
    yieldIfDue: () => wait(undefined),
    setLastNumber: () => wait(undefined),
    lastNumber: function* () {
      return { last: 1n, isCalled: false };
    },
  });
  const dispatch = (text: string): Steps<void> => {
    const statement = parseStatements(text)[0]?.statement;
    switch (statement?.kind) {
      case 'create table':
        return createTableWithInheritance(editor, statement);
      case 'alter table':
        return alterTable(editor, statement);
      case 'create index':
        return createIndex(editor, statement);
      case 'create schema':
        return createSchemaWith(editor, statement, () => {
          throw new Error('no elements here');
        });
      case 'create sequence':
        return createSequence(editor, statement);
      case 'drop':
        return dropObjects(editor, statement);
      case 'truncate':
        return truncate(editor, statement);
      default:
        throw new Error(`not a schema statement: ${text}`);
    }
  };
  return {
    txn,
    catalog,
    notices,
    ddl: async (text) => run(dispatch(text)),
    table: async (name) => {
      const found = await run(catalog.inPath(['public'], name));
      if (found?.kind !== 'table') throw new Error(`no table ${name}`);
      return found;
    },
    commit: async () => {
      await txn.commit();
      catalog.onCommitted();
    },
  };
}
