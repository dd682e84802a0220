/** Six editors save different articles that share ordered lists, on a new cluster (TXN-22). */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import type { Query } from '../support/editors.ts';
import { EDITORS_SCHEMA, createArticle, editArticle, targetsOf } from '../support/editors.ts';
import { Setting } from './setting.ts';

const EDITORS = 6;
const ARTICLES = 12;

/** Opens a session that pauses for a few milliseconds of virtual time before each statement, like a client. */
async function openEditor(setting: Setting, number: number): Promise<Query> {
  const { session } = await setting.connect(1 + (number % 3), 'quorate', 'u', number);
  const { scheduler } = must(setting.cluster.at(1).node).env;
  let statements = number;
  return async (text) => {
    await scheduler.sleep(5 + ((7 * statements++) % 11));
    const sink = new CollectingSink(() => session.format());
    await session.simpleQuery(text, sink);
    return must(sink.results[0]).rows.map((row) => row.map(String));
  };
}

/** Repeats a save after a conflict, and returns how often it did. */
async function saveAll(
  editors: readonly Query[],
  save: (query: Query, document: number) => Promise<void>,
): Promise<number> {
  let next = 0;
  let retries = 0;
  const isSaved = async (query: Query, document: number): Promise<boolean> => {
    try {
      await query('BEGIN');
      await save(query, document);
      await query('COMMIT');
      return true;
    } catch (error) {
      expect(error).toMatchObject({ code: expect.stringMatching(/^40(001|P01)$/) });
      await query('ROLLBACK');
      return false;
    }
  };
  const work = async (query: Query): Promise<void> => {
    while (next < ARTICLES) {
      const document = next++;
      while (!(await isSaved(query, document))) retries++;
    }
  };
  await Promise.all(editors.map(work));
  return retries;
}

describe('editors who share ordered lists', () => {
  it.each([
    ['never abort when they publish articles again', 'auto', false, 0],
    ['finish when they create articles, and move them to other lists', 'auto', true, 2 * ARTICLES],
    ['never abort when they do that in the mode serial', 'serial', true, 0],
  ])('%s', async (_, mode, moves, retriesMax) => {
    const setting = await Setting.start(1);
    const run = async (): Promise<void> => {
      const editors: Query[] = [];
      while (editors.length < EDITORS) editors.push(await openEditor(setting, editors.length));
      const first = must(editors[0]);
      for (const text of EDITORS_SCHEMA) await first(text);
      if (mode !== 'auto') await first(`ALTER TABLE article SET (concurrency_mode = ${mode})`);
      const creators = moves ? editors : [first];
      const retries =
        (await saveAll(creators, (query, n) => createArticle(query, n, targetsOf(n)))) +
        (await saveAll(editors, (query, n) =>
          editArticle(query, n, moves ? targetsOf(n + 1) : undefined),
        ));
      expect(retries).toBeLessThanOrEqual(retriesMax);
      expect(await first('SELECT title, count(*) FROM article GROUP BY 1')).toEqual([
        ['edited', String(2 * ARTICLES)],
      ]);
    };
    await setting.world.settle(run(), 600_000);
  });
});
