/**
 * The state of the SQL prompt. The SQL tab and the Live tab show the same prompt, so a transaction continues in both.
 */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { hidePasswords } from '../../../../../base/hide-passwords.ts';
import { messageOf } from '../net/requests.ts';
import type { Login } from '../net/sql-session.ts';
import { LoginRefusal } from '../net/sql-session.ts';
import type { Exchange } from './exchange-view.tsx';
import { PromptSessions } from './prompt-sessions.ts';
import type { InputState } from './sql-input.tsx';

const EXCHANGES_MAX = 20;

export interface Prompt {
  readonly sessions: PromptSessions;
  readonly exchanges: readonly Exchange[];
  /** Changed in place, so that typing does not render the whole page. */
  readonly input: InputState;
  /** The node that the user has chosen, if any. */
  readonly node: number | undefined;
  readonly setNode: (node: number) => void;
  readonly run: (node: number, sql: string) => Promise<Exchange['answer']>;
}

export function usePrompt(login: Login): Prompt {
  const [node, setNode] = useState<number>();
  const [exchanges, setExchanges] = useState<readonly Exchange[]>([]);
  const [input] = useState((): InputState => ({ text: '', history: [], at: -1, draft: '' }));
  const sessions = useMemo(() => new PromptSessions(login), [login]);
  const count = useRef(0);
  useEffect(() => () => sessions.close(), [sessions]);
  const run: Prompt['run'] = async (at, sql) => {
    const asked = { id: count.current++, node: at, sql: hidePasswords(sql) };
    setExchanges((all) => [
      ...all.filter(({ id, answer }) => answer === undefined || id > asked.id - EXCHANGES_MAX),
      asked,
    ]);
    const answer = await sessions.query(at, sql).catch(reasonOf);
    setExchanges((all) => all.map((each) => (each === asked ? { ...asked, answer } : each)));
    return answer;
  };
  return { sessions, exchanges, input, node, setNode, run };
}

function reasonOf(error: unknown): LoginRefusal | string {
  return error instanceof LoginRefusal ? error : messageOf(error);
}
