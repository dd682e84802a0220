/** The state shared by the modules that compile a PL/pgSQL body. */
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import type { Label, PlStatement, Sql } from '../parser/plpgsql/ast-plpgsql.ts';
import type { Address, Code } from './code.ts';
import type { Expression } from './expression.ts';
import type { Conflict } from './site.ts';

export interface Compiler {
  readonly code: Code;
  readonly routine: RoutineDescriptor;
  readonly conflict: Conflict;
  /** The body's `#print_strict_params` option. If undefined, the session's setting applies. */
  readonly printsStrictParameters: boolean | undefined;
  /** Slot of the FOUND variable. */
  readonly found: number;
  /** Slots of the output parameters. */
  readonly outputs: readonly number[];
  /** The jump target of RETURN. */
  readonly end: Address;
  /** The jump targets of EXIT and CONTINUE for the enclosing blocks and loops. */
  readonly labels: Map<Label, { readonly exit: Address; readonly continue?: Address }>;
  expression(sql: Sql): Expression;
  statements(statements: readonly PlStatement[]): void;
}
