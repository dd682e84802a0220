/** What the parts that compile a body in PL/pgSQL share. */
import type { RoutineDescriptor } from '../catalog/routines.ts';
import type { Label, PlStatement, Sql } from '../parser/plpgsql/ast-plpgsql.ts';
import type { Address, Code } from './code.ts';
import type { Expression } from './expression.ts';
import type { Conflict } from './site.ts';

export interface Compiler {
  readonly code: Code;
  readonly routine: RoutineDescriptor;
  readonly conflict: Conflict;
  /** Undefined: as the session says. */
  readonly printsStrictParameters: boolean | undefined;
  /** The slot of FOUND. */
  readonly found: number;
  /** The slots of the parameters that give its result. */
  readonly outputs: readonly number[];
  /** Where RETURN leads. */
  readonly end: Address;
  /** Where EXIT and CONTINUE lead, of the blocks and loops around. */
  readonly labels: Map<Label, { readonly exit: Address; readonly continue?: Address }>;
  expression(sql: Sql): Expression;
  statements(statements: readonly PlStatement[]): void;
}
