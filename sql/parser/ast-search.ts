/** CREATE and ALTER TEXT SEARCH CONFIGURATION and DICTIONARY. */
import type { ObjectMove } from './ast-schema.ts';
import type { Identifier, QualifiedName } from './ast.ts';

export type SearchObjectType = 'text search configuration' | 'text search dictionary';

export interface SearchOption {
  readonly name: string;
  /** A word, text or number is in `name`. */
  readonly value: QualifiedName | undefined;
}

export interface TextSearchStatement {
  readonly kind: 'text search';
  readonly objectType: SearchObjectType;
  readonly name: QualifiedName;
  readonly action:
    | { readonly kind: 'create' | 'options'; readonly options: readonly SearchOption[] }
    | MappingChange
    | ObjectMove;
  readonly position: number;
}

export interface MappingChange {
  readonly kind: 'add mapping' | 'alter mapping' | 'drop mapping';
  /** Undefined: all. */
  readonly tokens: readonly Identifier[] | undefined;
  /** What `dictionaries` stands in for; undefined: for all. */
  readonly replaced: QualifiedName | undefined;
  readonly dictionaries: readonly QualifiedName[];
  readonly ifExists: boolean;
}
