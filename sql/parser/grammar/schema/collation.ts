/** CREATE and ALTER COLLATION. */
import type { CollationChange } from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { EnumGrammar } from './types.ts';
import type { Rule } from '../parser.ts';
import { K } from '../../lexer/tokens.ts';

export abstract class CollationGrammar extends EnumGrammar {
  protected readonly createCollation: Rule<Statement, [position: number]> = this.RULE(
    'createCollation',
    (position: number): Statement => {
      this.CONSUME(K.collation);
      const ifNotExists = this.SUBRULE(this.ifNotExists);
      const name = this.SUBRULE(this.qualifiedName);
      return this.OR<Statement>([
        {
          ALT: () => {
            this.CONSUME(K.from);
            const from = this.SUBRULE1(this.qualifiedName);
            return { kind: 'create collation', name, ifNotExists, from, options: [], position };
          },
        },
        {
          ALT: () => {
            const options = this.SUBRULE(this.storageParameters);
            const from = undefined;
            return { kind: 'create collation', name, ifNotExists, from, options, position };
          },
        },
      ]);
    },
  );

  protected readonly alterCollation: Rule<Statement, [position: number]> = this.RULE(
    'alterCollation',
    (position: number): Statement => {
      this.CONSUME(K.collation);
      const name = this.SUBRULE(this.qualifiedName);
      const change = this.SUBRULE(this.collationChange);
      return { kind: 'alter collation', name, change, position };
    },
  );

  protected readonly collationChange: Rule<CollationChange> = this.RULE(
    'collationChange',
    (): CollationChange =>
      this.OR<CollationChange>([
        {
          ALT: () => {
            this.CONSUME(K.refresh);
            this.CONSUME(K.version);
            return { kind: 'refresh version' };
          },
        },
        { ALT: () => this.SUBRULE(this.objectMove) },
      ]),
  );
}
