/** Determines the order in which the actions of one ALTER TABLE run. */
import type { AlterTableAction } from '../../parser/ast/ast-schema.ts';

/** The passes, in PostgreSQL's order. Actions within a pass run in their written order. */
const PASSES = [
  'drops',
  'types',
  'new columns',
  'expressions',
  'not null',
  'keys',
  'defaults',
  'checks and foreign keys',
  'others',
] as const;

export function inOrder(actions: readonly AlterTableAction[]): readonly AlterTableAction[] {
  return actions.toSorted((a, b) => PASSES.indexOf(passOf(a)) - PASSES.indexOf(passOf(b)));
}

/** Returns true if the action runs before the table has all its new columns. */
export function isEarly(action: AlterTableAction): boolean {
  return PASSES.indexOf(passOf(action)) <= PASSES.indexOf('new columns');
}

function passOf(action: AlterTableAction): (typeof PASSES)[number] {
  switch (action.kind) {
    case 'drop column':
    case 'drop constraint':
    case 'drop identity':
    case 'drop expression':
      return 'drops';
    case 'set not null':
      return action.notNull ? 'not null' : 'drops';
    case 'set default':
      return action.expr === undefined ? 'drops' : 'defaults';
    case 'set expression':
      return 'expressions';
    case 'set type':
      return 'types';
    case 'add column':
      return 'new columns';
    case 'add constraint': {
      const { kind } = action.constraint;
      return kind === 'check' || kind === 'foreign key' ? 'checks and foreign keys' : 'keys';
    }
    case 'add identity':
      return 'defaults';
    default:
      return 'others';
  }
}
