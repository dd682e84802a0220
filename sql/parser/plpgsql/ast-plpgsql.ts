/**
 * The syntax tree of a PL/pgSQL body. Variables are resolved to slots, and EXIT and CONTINUE to their labels. Embedded
 * SQL is parsed, but its names are bound only when it first runs.
 */
import type { TypeName } from '../ast/ast.ts';
import type { TargetColumn } from '../ast/ast-change.ts';
import type { TypeOfColumn } from '../ast/ast-routine.ts';
import type { FetchCursor, ParsedStatement } from '../ast/ast-statement.ts';
import type { Names, Variable } from './names.ts';

/** An embedded SQL statement, or an expression that has been prefixed with SELECT. */
export interface Sql {
  readonly text: string;
  readonly parsed: ParsedStatement;
  /** The variables in scope at this statement. */
  readonly names: Names;
}

export interface Body {
  readonly block: Block;
  readonly slotCount: number;
  /** The declared types of all variables in the body. */
  readonly types: readonly { readonly name: string; readonly type: DeclaredType }[];
  /**
   * The `#variable_conflict` option, which resolves a name that is both a column and a variable. If undefined, the
   * session's setting applies.
   */
  readonly conflict: 'error' | 'use_variable' | 'use_column' | undefined;
  /** The `#print_strict_params` option. If undefined, the session's setting applies. */
  readonly printsStrictParameters: boolean | undefined;
  /** Declarations that shadow an outer variable. */
  readonly shadowing: readonly { readonly name: string; readonly offset: number }[];
}

export type DeclaredType =
  | { readonly kind: 'name' | 'row of'; readonly name: TypeName }
  | { readonly kind: 'column'; readonly column: TypeOfColumn }
  | { readonly kind: 'variable'; readonly target: Target }
  /** An array of a `%TYPE` or `%ROWTYPE`. */
  | { readonly kind: 'array of'; readonly element: DeclaredType };

export interface Declaration {
  readonly variable: Variable;
  readonly type: DeclaredType;
  /** The COLLATE clause, parsed as `SELECT NULL::text COLLATE name`. */
  readonly collation?: Sql | undefined;
  readonly value: Sql | undefined;
  readonly line: number;
}

/** A variable, or a field of one. */
export interface Target {
  readonly variable: Variable;
  readonly fields: readonly string[];
}

export interface Into {
  readonly targets: readonly Target[];
  readonly isStrict: boolean;
}

export interface Handler {
  /** The SQLSTATE codes that the handler catches, or `others`. */
  readonly conditions: readonly string[];
  readonly statements: readonly PlStatement[];
}

/** A block or loop that EXIT and CONTINUE can refer to. Labels are compared by object identity. */
export interface Label {
  readonly name: string | undefined;
  readonly isLoop: boolean;
}

export interface Block {
  readonly kind: 'block';
  readonly line: number;
  readonly label: Label;
  readonly declarations: readonly Declaration[];
  readonly statements: readonly PlStatement[];
  readonly exceptions: Exceptions | undefined;
}

export interface Exceptions {
  readonly handlers: readonly Handler[];
  readonly sqlState: Variable;
  readonly sqlErrm: Variable;
}

export type RowSource =
  | { readonly kind: 'query'; readonly query: Sql }
  | { readonly kind: 'dynamic'; readonly text: Sql; readonly using: readonly Sql[] };

/** A use of a bound cursor (one declared with its query), with the values of its parameters. */
export interface CursorCall {
  readonly kind: 'cursor';
  readonly cursor: Variable;
  readonly args: readonly Sql[];
}

export interface Branch {
  readonly condition: Sql;
  readonly statements: readonly PlStatement[];
}

export type Iteration =
  | { readonly kind: 'always' }
  | { readonly kind: 'while'; readonly condition: Sql }
  | {
      readonly kind: 'integers';
      readonly variable: Variable;
      readonly from: Sql;
      readonly to: Sql;
      readonly by: Sql | undefined;
      readonly isReverse: boolean;
    }
  | {
      readonly kind: 'rows';
      readonly targets: readonly Target[];
      readonly source: RowSource | CursorCall;
    }
  | {
      readonly kind: 'elements';
      readonly targets: readonly Target[];
      readonly array: Sql;
      readonly slice: number;
    };

export type RaiseLevel = 'debug' | 'log' | 'info' | 'notice' | 'warning' | 'exception';

export interface Raise {
  readonly kind: 'raise';
  readonly level: RaiseLevel;
  /** The condition name as written, and its SQLSTATE. */
  readonly condition: { readonly name: string; readonly sqlState: string } | undefined;
  /** The pieces of the format string between its `%` placeholders, which `values` fill. */
  readonly format: readonly string[] | undefined;
  readonly values: readonly Sql[];
  readonly options: readonly { readonly name: string; readonly value: Sql }[];
}

export type PlStatement = { readonly line: number } & (Control | Command);

export type Control =
  | Block
  | {
      readonly kind: 'if';
      readonly branches: readonly Branch[];
      readonly otherwise: readonly PlStatement[];
    }
  | {
      readonly kind: 'case';
      /** The operand of a simple CASE. It is stored in a hidden variable that the branch conditions reference. */
      readonly operand: { readonly variable: Variable; readonly value: Sql } | undefined;
      readonly branches: readonly Branch[];
      readonly otherwise: readonly PlStatement[] | undefined;
    }
  | {
      readonly kind: 'loop';
      readonly label: Label;
      readonly iteration: Iteration;
      readonly statements: readonly PlStatement[];
    }
  | {
      readonly kind: 'exit' | 'continue';
      readonly label: Label;
      readonly condition: Sql | undefined;
    }
  | { readonly kind: 'return'; readonly value: Sql | undefined };

/** A statement without control flow: unless it fails, execution continues with the next statement. */
export type Command =
  | {
      readonly kind: 'assignment';
      readonly target: Target;
      /** Set if the target has subscripts, as in `a[1] := x`. */
      readonly part: (Pick<Sql, 'text' | 'names'> & { readonly column: TargetColumn }) | undefined;
      readonly value: Sql;
    }
  | { readonly kind: 'return next'; readonly value: Sql | undefined }
  | { readonly kind: 'return query'; readonly source: RowSource }
  | Raise
  | { readonly kind: 'raise again' }
  | { readonly kind: 'assert'; readonly condition: Sql; readonly message: Sql | undefined }
  | { readonly kind: 'sql'; readonly source: RowSource; readonly into: Into | undefined }
  | { readonly kind: 'perform' | 'call'; readonly sql: Sql }
  | {
      readonly kind: 'diagnostics';
      readonly isStacked: boolean;
      readonly items: readonly { readonly target: Target; readonly name: string }[];
    }
  | {
      readonly kind: 'open';
      readonly cursor: Variable;
      readonly scroll: boolean | undefined;
      readonly source: RowSource | CursorCall;
    }
  | {
      readonly kind: 'fetch';
      readonly cursor: Variable;
      readonly direction: FetchCursor['direction'];
      readonly count: Sql | number | 'all';
      /** The INTO targets of FETCH. Undefined for MOVE. */
      readonly targets: readonly Target[] | undefined;
    }
  | { readonly kind: 'close'; readonly cursor: Variable }
  | { readonly kind: 'commit' | 'rollback'; readonly andChain: boolean }
  | { readonly kind: 'null' };
