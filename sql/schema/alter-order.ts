/** In which order the actions of one ALTER TABLE are done. */
import type { AlterTableAction } from '../parser/ast-schema.ts';

/** As Postgres goes about them: what goes, goes first, and constraints come when all columns are there. */
export function inOrder(actions: readonly AlterTableAction[]): readonly AlterTableAction[] {
  return actions.toSorted((a, b) => passOf(a) - passOf(b));
}

function passOf(action: AlterTableAction): number {
  switch (action.kind) {
    case 'drop column':
    case 'drop constraint':
    case 'drop identity':
    case 'drop expression':
      return 0;
    case 'set not null':
      return action.notNull ? 3 : 0;
    case 'set default':
      return action.expr === undefined ? 0 : 5;
    case 'set type':
      return 1;
    case 'add column':
      return 2;
    case 'set identity':
      return 3;
    case 'add constraint':
      return action.constraint.kind === 'foreign key' ? 7 : 4;
    case 'add identity':
      return 5;
    default:
      return 6;
  }
}
