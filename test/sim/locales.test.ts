/** Tests that range leaders compare text in the locale of the database: in read filters, fragments and row programs. */
import { expect, it } from 'vitest';
import { Setting } from './setting.ts';

it('leaders follow the locale of the database', async () => {
  const setting = await Setting.startUnsealed(1);
  const run = async (): Promise<void> => {
    const reader = await setting.connect(setting.others[0]);
    const writer = await setting.connect(setting.leader);
    expect(await reader.run("SELECT 'a' < 'B'")).toBe('SELECT 1 f');
    await writer.run("ALTER DATABASE postgres LOCALE_PROVIDER icu LOCALE 'en'");
    expect(await reader.run("SELECT 'a' < 'B'")).toBe('SELECT 1 t');
    await writer.run(`CREATE TABLE log (n int); CREATE TABLE word (k text PRIMARY KEY, w text, c text COLLATE "C");
      INSERT INTO word SELECT w, w, w FROM unnest('{b,C,é,Z}'::text[]) w`);
    await writer.run("ALTER TABLE word SPLIT AT VALUES ('d')");
    await reader.run('SET transaction_replay = off; SET read_reservations = off');
    for (const query of [
      "WHERE w < 'D'",
      "WHERE lower(k) < 'D'",
      "WHERE c > 'a'",
      'ORDER BY w LIMIT 1',
    ]) {
      for (const [word, end] of [
        ['Y', 'COMMIT'],
        ['ä', '40001'],
      ]) {
        await reader.run(`BEGIN; INSERT INTO log VALUES (1); SELECT w FROM word ${query}`);
        await writer.run(`INSERT INTO word VALUES ('${word}', '${word}', '${word}')`);
        expect.soft(await reader.run('COMMIT'), `${query}, ${word}`).toBe(end);
        await writer.run(`DELETE FROM word WHERE k = '${word}'`);
      }
    }
    await reader.run('SET force_parallel_mode = on; SET row_programs = always');
    const extremes = "SELECT min(w) || max(w) FROM word WHERE w < 'F'";
    expect.soft(await reader.run(extremes)).toBe('SELECT 1 bé');
    expect.soft(await reader.run(`EXPLAIN ANALYZE ${extremes}`)).toMatch(/leaders/i);
    const byCodePoint = "SELECT min(c) || max(c) FROM word WHERE c > 'D'";
    expect.soft(await reader.run(byCodePoint)).toBe('SELECT 1 Zé');
    expect.soft(await reader.run(`EXPLAIN ANALYZE ${byCodePoint}`)).toMatch(/leaders/i);
    expect.soft(await reader.run('SELECT max(upper(c)) FROM word')).toBe('SELECT 1 é');
    const update =
      "UPDATE word SET w = greatest(w, upper('ß')) WHERE k = 'b' AND w < 'C' RETURNING w";
    expect.soft(await reader.run(`EXPLAIN ${update}`)).toMatch(/at its leader/);
    expect.soft(await reader.run(update)).toBe('UPDATE 1 SS');
  };
  await setting.world.settle(run(), 600_000);
});
