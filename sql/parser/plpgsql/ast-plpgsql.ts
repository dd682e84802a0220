/**
 * The tree of a body in PL/pgSQL. Variables are known by their slots, and EXIT by what it leaves. The SQL within is parsed,
 * but what its names mean is found when it first runs.
 */
import type { TypeName } from '../ast.ts';
import type { TargetColumn } from '../ast-change.ts';
import type { TypeOfColumn } from '../ast-routine.ts';
import type { FetchCursor, ParsedStatement } from '../ast-statement.ts';
import type { Names, Variable } from './names.ts';

/** A statement, or an expression with SELECT in front of it. */
export interface Sql {
  readonly text: string;
  readonly parsed: ParsedStatement;
  /** The variables that it sees. */
  readonly names: Names;
}

export interface Body {
  readonly block: Block;
  readonly slotCount: number;
  /** Of all its variables. */
  readonly types: readonly DeclaredType[];
  /** What a name means that is a column and a variable; undefined: as the session says. */
  readonly conflict: 'error' | 'use_variable' | 'use_column' | undefined;
  /** Likewise. */
  readonly printsStrictParameters: boolean | undefined;
  /** Declarations whose name an outer variable has. */
  readonly shadowing: readonly { readonly name: string; readonly offset: number }[];
}

export type DeclaredType =
  | { readonly kind: 'name' | 'row of'; readonly name: TypeName }
  | { readonly kind: 'column'; readonly column: TypeOfColumn }
  | { readonly kind: 'variable'; readonly target: Target };

export interface Declaration {
  readonly variable: Variable;
  readonly type: DeclaredType;
  /** `NULL::text COLLATE name` */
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
  /** SQLSTATEs, and `others`. */
  readonly conditions: readonly string[];
  readonly statements: readonly PlStatement[];
}

/** What EXIT and CONTINUE refer to; compared as an object. */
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

/** A cursor that was declared with its query, and the values of its parameters. */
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
  /** As it was written, and its SQLSTATE. */
  readonly condition: { readonly name: string; readonly sqlState: string } | undefined;
  /** The texts around the places of `values`. */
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
      /** The conditions name it as a variable. */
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

/** After these comes the next statement, unless they fail. */
export type Command =
  | {
      readonly kind: 'assignment';
      readonly target: Target;
      /** Where subscripts stand behind the target. */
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
      /** Undefined: MOVE. */
      readonly targets: readonly Target[] | undefined;
    }
  | { readonly kind: 'close'; readonly cursor: Variable }
  | { readonly kind: 'commit' | 'rollback'; readonly andChain: boolean }
  | { readonly kind: 'null' };
