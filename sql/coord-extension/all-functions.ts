/** The functions of the `coord` extension, and the script that installs the extension. */
import { must } from '../../base/assert.ts';
import { COORD, COORD_TABLES } from '../coord/coord-schema.ts';
import type { CoordFunction } from '../session/node/coord-function.ts';
import { NEXT_FUNCTION } from './counters.ts';
import { FENCE_FUNCTION } from './fence.ts';
import { LEASE_FUNCTIONS } from './lease-functions.ts';
import { LOCK_FUNCTIONS } from './lock-functions.ts';
import { NAME_TRANSACTION_FUNCTION, TRANSACTION_OUTCOME_FUNCTION } from './transaction-outcomes.ts';
import { LAST_REVISION_FUNCTION, REVISION_FUNCTION } from './revision.ts';
import { WATCH_FUNCTION } from './watch/watch-function.ts';
import type { Steps } from '../../base/steps.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { parseStatements } from '../parser/parse.ts';
import { applyElement } from '../session/statements/statement-kinds.ts';

export const FUNCTIONS: readonly CoordFunction[] = [
  FENCE_FUNCTION,
  ...LEASE_FUNCTIONS,
  ...LOCK_FUNCTIONS,
  NEXT_FUNCTION,
  NAME_TRANSACTION_FUNCTION,
  TRANSACTION_OUTCOME_FUNCTION,
  REVISION_FUNCTION,
  LAST_REVISION_FUNCTION,
  WATCH_FUNCTION,
];

export function coordFunction(symbol: string): CoordFunction {
  return must(FUNCTIONS.find((each) => each.symbol === symbol));
}

export function* runCoordScript(editor: SchemaEditor): Steps<void> {
  const functions = FUNCTIONS.map(
    ({ declaration, symbol }) =>
      `CREATE FUNCTION ${COORD}.${declaration} LANGUAGE internal AS '${symbol}';`,
  );
  const script = [`CREATE SCHEMA ${COORD};`, COORD_TABLES, ...functions].join('\n');
  for (const { statement } of parseStatements(script)) yield* applyElement(editor, statement);
}
