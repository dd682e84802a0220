/** Checks that the text of each scenario step agrees with the cluster snapshot of that step. */
import { describe, expect, it } from 'vitest';
import type { ReplicaDetail } from '../../src/app/console/cluster-snapshot.ts';
import type { ScenarioName } from '../../src/app/console/replay.ts';
import { playScenario } from '../../src/app/sim/replay/play-scenario.ts';

/**
 * Plays a scenario. Returns a function that finds the one step whose text contains `words`, and describes its state.
 */
async function played(name: ScenarioName) {
  const { steps } = await playScenario(name);
  return (words: string) => {
    const found = steps.filter(({ caption }) => caption.includes(words));
    expect(found, words).toHaveLength(1);
    const { caption, picture: snapshot, boards } = found[0]!;
    const replicas = (range = 1): readonly ReplicaDetail[] => snapshot.details[range - 1]!.replicas;
    const rows = (title: string) => boards.find((board) => board.title.startsWith(title))!.rows;
    const up = snapshot.nodes.filter(({ state }) => state === 'up').map(({ id }) => id);
    return {
      caption,
      picture: snapshot,
      replicas,
      rows,
      up,
      /** The log of each node, as the terms of its entries. The committed entries come before the `|`. */
      logs: replicas().map(({ log, commitIndex }) => {
        const terms = log.map(({ term }) => term).join('');
        return `${terms.slice(0, commitIndex)}|${terms.slice(commitIndex)}`;
      }),
      leaders: replicas().flatMap(({ node, role }) => (role === 'leader' ? node : [])),
      /** Returns the nodes that have sent this answer to a candidate's vote request. */
      withAnswer: (answer: 'yes' | 'no') =>
        rows('Messages in flight (Raft)')
          .filter(([, text]) => (answer === 'no' ? /denied|^rejected/ : /granted/).test(text!))
          .map(([link]) => parseInt(link!))
          .sort(),
      /** Returns the last response to the given client. */
      answerTo: (who: string) =>
        rows('Recent client').findLast(([name]) => name!.startsWith(who))![2],
      /** Returns the transaction entries of range n at node n. An uncommitted entry ends with `?`. */
      entries: (range: number) => {
        const { log, commitIndex } = replicas(range)[range - 1]!;
        return log
          .filter(({ words }) => /^(vote|decision|commit)/.test(words))
          .map(({ index, words }) => (index > commitIndex ? `${words}?` : words));
      },
    };
  };
}

const all = (count: number, log: string): string[] => Array.from({ length: count }, () => log);

describe('a scenario', () => {
  it('split-vote: one term has no leader, and the next term elects one', async () => {
    const at = await played('split-vote');
    expect(at('arrive too late').withAnswer('no')).toEqual([2, 3, 4, 5]);
    const tie = at('two votes');
    expect(
      tie
        .replicas()
        .slice(1)
        .map(({ term, vote }) => [term, vote]),
    ).toEqual([
      [2, 2],
      [2, 2],
      [2, 5],
      [2, 5],
    ]);
    expect(tie.leaders).toEqual([]);
    expect(at('no other candidate').withAnswer('yes')).toHaveLength(3);
    const won = at('leader of term 3');
    expect(won.caption).toContain(`Node ${won.leaders.join()} is the leader`);
    expect(at('delayed the election').logs).toEqual(['1|', ...all(4, '13|')]);
  });

  it('figure-7: which nodes get votes, and how six logs converge to the leader’s', async () => {
    const at = await played('figure-7');
    expect(at('All nodes deny').withAnswer('no')).toEqual([1, 2, 3, 4, 5, 6]);
    expect(at('gives node 1 a majority').withAnswer('no')).toEqual([4, 5]);
    expect(at('gives node 1 a majority').withAnswer('yes')).toEqual([2, 3, 6, 7]);
    const whole = '11144556668';
    const having = (words: string) =>
      at(words).logs.flatMap((log, i) => (log === `|${whole}` ? i + 1 : []));
    expect(having('delete their conflicting')).toEqual([1, 4, 5]);
    expect(at('other followers reject').withAnswer('no')).toEqual([2, 3, 6, 7]);
    expect(having('only behind')).toEqual([1, 2, 3, 4, 5]);
    expect(having('overwritten')).toEqual([1, 2, 3, 4, 5, 6, 7]);
    expect(at('That commits it').logs).toEqual([`${whole}|`, ...all(6, `|${whole}`)]);
    expect(at('logs are now identical').logs).toEqual(all(7, `${whole}|`));
  });

  it('figure-8: an entry on four of five nodes is not committed, and is lost', async () => {
    const at = await played('figure-8');
    expect(at('two entries for index 2').logs).toEqual(['1|2', '1|2', '1|', '1|', '1|3']);
    expect(at('does not commit it').logs).toEqual(['1|24', '1|2', '1|2', '1|2', '1|3']);
    expect(at('it wins the election').leaders).toEqual([5]);
    expect(at('overwrites that entry').logs).toEqual(['1|24', ...all(4, '135|')]);
    expect(at('overwritten too').logs).toEqual(all(5, '135|'));
  });

  it('figure-8-committed: an entry of the leader’s own term commits the older entry permanently', async () => {
    const at = await played('figure-8-committed');
    expect(at('That commits entry 2').logs).toEqual(['124|', '1|2', '1|24', '1|24', '1|3']);
    expect(at('cannot be elected').withAnswer('yes')).toEqual([2]);
    expect(at('cannot be elected').withAnswer('no')).toEqual([3, 4]);
    expect(at('elected leader of term 5').leaders).toEqual([3]);
    expect(at('Leader Completeness').logs).toEqual(all(5, '1245|'));
  });

  it('paxos: both protocols keep the value that a majority had', async () => {
    const at = await played('paxos');
    const accepted = (words: string) =>
      at(words)
        .rows('Paxos')
        .map((row) => row[2]!.split(' ')[0]);
    const firstEntries = (words: string) =>
      at(words)
        .replicas()
        .map(({ log }) => log[0]?.words ?? '');
    for (const valuesAt of [accepted, firstEntries]) {
      expect(valuesAt('rejects it in both')).toEqual(['tea', '', '']);
      expect(valuesAt('so coffee is chosen')).toEqual(['tea', 'coffee', 'coffee']);
      expect(valuesAt('agree on coffee')).toEqual(all(3, 'coffee'));
    }
    expect(at('the protocols differ').withAnswer('no')).toEqual([2]);
    expect(at('highest-numbered proposal').rows('Paxos')[0]).toContain(
      'wants tea, proposes coffee',
    );
    const end = at('agree on coffee');
    expect(end.rows('Paxos').map((row) => row.at(-1))).toEqual(['coffee', 'coffee', '']);
    expect(end.logs).toEqual(['23|', '23|', '|2']);
  });

  it('minority: no commit, no stale read, and the uncommitted entry is overwritten', async () => {
    const at = await played('minority');
    expect(at('reads a balance of 100').answerTo('Ann')).toBe('100');
    expect(at('she has to wait').answerTo('Ann')).toBe('waiting …');
    expect(at('Ben writes').answerTo('Ben')).toBe('UPDATE 1');
    expect(at('stepped down').leaders).not.toContain(1);
    expect(at('stepped down').answerTo('Ann')).toMatch(/^ERROR 40003/);
    expect(at('gets an error').answerTo('Ann')).toMatch(/^ERROR 58000/);
    expect(at('partition heals').entries(1)).toEqual(['commit?']);
    const [one, two] = at('is overwritten').replicas();
    expect(one!.log).toEqual(two!.log);
    expect(at('Ann reads 200').answerTo('Ann')).toBe('200');
  });

  it('dead-coordinator: all participants have voted, so the transaction commits', async () => {
    const at = await played('dead-coordinator');
    const both = (words: string) => [1, 2].map((range) => at(words).entries(range));
    expect(
      at('Both rows are locked').picture.transactions[0]?.ranges.map(({ locks }) => locks),
    ).toEqual([1, 1]);
    expect(both('appends a yes vote')).toEqual([['vote?'], ['vote?']]);
    expect(both('has to wait')).toEqual([['vote'], ['vote']]);
    expect(at('has to wait').answerTo('Ben')).toBe('waiting …');
    expect(at('before it receives').answerTo('Ann')).toBe('connection lost');
    expect(at('the only possible outcome').entries(1)).toContain('decision: commit');
    expect(at('records the same').entries(2)).toContain('decision: commit');
    expect(at('still down').answerTo('Ben')).toBe('alice 70, zoe 130');
    expect(at('still down').up).toEqual([1, 2]);
  });

  it('dead-coordinator-early: one participant has not voted, so the transaction aborts', async () => {
    const at = await played('dead-coordinator-early');
    const both = (words: string) => [1, 2].map((range) => at(words).entries(range));
    expect(both('has to wait')).toEqual([['vote'], []]);
    expect(at('has to wait').answerTo('Ben')).toBe('waiting …');
    expect(both('records an abort')).toEqual([['vote'], ['decision: abort']]);
    expect(at('the outcome is abort').entries(1)).toEqual(['vote', 'decision: abort']);
    expect(at('still down').answerTo('Ben')).toBe('alice 100, zoe 100');
    expect(at('still down').up).toEqual([1, 2]);
  });

  it('fencing: the old lock holder overwrites only storage that checks no fencing token', async () => {
    const at = await played('fencing');
    expect(at('and waits').answerTo('Ben')).toBe('waiting …');
    expect(at('granted to Ben').up).toEqual([2, 3]);
    expect(at('writes both files').rows('Storage service')).toEqual([
      ['fenced', 'Ben', '2'],
      ['unfenced', 'Ben', '2'],
    ]);
    expect(at('changes no row').answerTo('Storage')).toBe('UPDATE 0');
    const end = at('was terminated');
    expect(end.rows('Storage service')).toEqual([
      ['fenced', 'Ben', '2'],
      ['unfenced', 'Ann', '1'],
    ]);
    expect(end.answerTo('Ann')).toBe('connection lost');
  });
});
