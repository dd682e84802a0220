/** REFRESH MATERIALIZED VIEW, REINDEX and CLUSTER. */
import type { Statement } from '../../ast/ast-statement.ts';
import type { Reindex } from '../../ast/ast-maintenance.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import { UtilityGrammar } from './utility.ts';
import { K } from '../../lexer/tokens.ts';

export abstract class MaintenanceGrammar extends UtilityGrammar {
  protected readonly upkeep: Rule<Statement> = this.RULE('upkeep', (): Statement =>
    this.OR<Statement>([
      { ALT: () => this.SUBRULE(this.refresh) },
      { ALT: () => this.SUBRULE(this.reindex) },
      { ALT: () => this.SUBRULE(this.cluster) },
    ]),
  );

  protected readonly refresh: Rule<Statement> = this.RULE('refresh', (): Statement => {
    const position = this.CONSUME(K.refresh).startOffset;
    this.CONSUME(K.materialized);
    this.CONSUME(K.view);
    const isConcurrent = this.OPTION(() => this.CONSUME(K.concurrently)) !== undefined;
    const name = this.SUBRULE(this.qualifiedName);
    return { kind: 'refresh', name, isConcurrent, withData: this.SUBRULE(this.withData), position };
  });

  protected readonly reindex: Rule<Statement> = this.RULE('reindex', (): Statement => {
    const position = this.CONSUME(K.reindex).startOffset;
    const options = this.OPTION(() => this.SUBRULE(this.utilityOptions)) ?? [];
    const word = this.OR([
      { ALT: () => this.CONSUME(K.index) },
      { ALT: () => this.CONSUME(K.table) },
      { ALT: () => this.CONSUME(K.schema) },
      { ALT: () => this.CONSUME(K.database) },
      { ALT: () => this.CONSUME(K.system) },
    ]);
    const concurrently = this.OPTION1(() => this.CONSUME(K.concurrently)) !== undefined;
    const name = this.SUBRULE(this.qualifiedName);
    const target = valueOf(word) as Reindex['target'];
    return { kind: 'reindex', target, name, options, concurrently, position };
  });

  /** `CLUSTER t USING i`, or the older `CLUSTER i ON t`. */
  protected readonly cluster: Rule<Statement> = this.RULE('cluster', (): Statement => {
    const position = this.CONSUME(K.cluster).startOffset;
    this.OPTION(() => {
      this.OR<unknown>([
        { ALT: () => this.CONSUME(K.verbose) },
        { ALT: () => this.SUBRULE(this.utilityOptions) },
      ]);
    });
    let table = this.OPTION1(() => this.SUBRULE(this.qualifiedName));
    let index = this.OPTION2(() => {
      this.CONSUME(K.using);
      return this.SUBRULE(this.identifier).name;
    });
    this.OPTION3({
      GATE: () => table !== undefined && index === undefined,
      DEF: () => {
        this.CONSUME(K.on);
        index = table?.name;
        table = this.SUBRULE1(this.qualifiedName);
      },
    });
    return { kind: 'cluster', table, index, position };
  });
}
