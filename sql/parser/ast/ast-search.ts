/** CREATE and ALTER TEXT SEARCH CONFIGURATION and DICTIONARY. */
import type { ObjectMove } from './ast-schema.ts';
import type { Identifier, QualifiedName } from './ast.ts';

export type SearchObjectType = 'text search configuration' | 'text search dictionary';

export interface SearchOption {
  readonly name: string;
  /** The value is always stored as a name. A single word, string or number is in its `name` field. */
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
  /** The token types of the FOR clause. Undefined means all token types. */
  readonly tokens: readonly Identifier[] | undefined;
  /** The dictionary named by REPLACE. If undefined, `dictionaries` replaces the whole list. */
  readonly replaced: QualifiedName | undefined;
  readonly dictionaries: readonly QualifiedName[];
  readonly ifExists: boolean;
}
