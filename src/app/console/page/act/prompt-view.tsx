/** The SQL prompt: a transcript of queries and responses, with the input field below it. */
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Login } from '../net/sql-session.ts';
import { LoginRefusal } from '../net/sql-session.ts';
import { nodesInWords } from '../parts/format.ts';
import { LoginForm } from '../parts/login-form.tsx';
import { Panel } from '../parts/panel.tsx';
import type { ViewProps } from '../view-props.ts';
import { ExchangeView } from './exchange-view.tsx';
import { SqlInput } from './sql-input.tsx';

const TRANSACTION_WORDS = { open: 'in a transaction', failed: 'in a failed transaction' };
const TRACE = 'SET transaction_trace = on; SELECT * FROM quorate_trace';

interface Props {
  readonly view: ViewProps;
  /** The nodes that the prompt may connect to. */
  readonly nodes: readonly number[];
}

/** Renders nothing in a hidden tab, so that the page has only one prompt at a time. */
export function PromptView(props: Props) {
  return props.view.isShown ? <ShownPrompt {...props} /> : null;
}

function ShownPrompt({ view: { about, login, onLogin, prompt }, nodes }: Props) {
  const { sessions, exchanges, setNode, node = nodes[0] ?? 1 } = prompt;
  const [isLoggingIn, setIsLoggingIn] = useState(false);
  const transcript = useRef<HTMLDivElement>(null);
  const loginButton = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => {
    const last = transcript.current?.lastElementChild;
    if (last instanceof HTMLElement) transcript.current?.scrollTo(0, last.offsetTop);
  }, [exchanges]);

  const run = async (sql: string): Promise<void> => {
    const answer = await prompt.run(node, sql);
    if (answer instanceof LoginRefusal && answer.needsOtherLogin) setIsLoggingIn(true);
  };
  const views = useMemo(
    () => exchanges.map((each) => <ExchangeView key={each.id} exchange={each} />),
    [exchanges],
  );
  const transaction = sessions.at(node)?.transaction ?? 'idle';
  const isRunning = exchanges.some((each) => each.node === node && each.answer === undefined);
  const elsewhere = sessions.nodesInTransaction.filter((id) => id !== node);
  const tools = (
    <>
      {transaction !== 'idle' && <span class="chip">{TRANSACTION_WORDS[transaction]}</span>}
      {elsewhere.length > 0 && (
        <span class="chip">transaction open on {nodesInWords(elsewhere)}</span>
      )}
      <button
        title="Turn tracing on, and draw the last traced transaction"
        disabled={isRunning || transaction !== 'idle'}
        onClick={() => void run(TRACE)}
      >
        Trace
      </button>
      {nodes.length > 1 && (
        <select
          aria-label="Node to query"
          value={node}
          onChange={(event) => setNode(Number(event.currentTarget.value))}
        >
          {nodes.map((id) => (
            <option key={id} value={id}>{`node ${id}`}</option>
          ))}
        </select>
      )}
      <button
        ref={loginButton}
        aria-expanded={isLoggingIn}
        onClick={() => setIsLoggingIn(!isLoggingIn)}
      >
        user {login.user}, database {login.database}
      </button>
    </>
  );
  const logIn = (next: Login): void => {
    if (!onLogin(next)) return;
    setIsLoggingIn(false);
    loginButton.current?.focus();
  };
  return (
    <Panel title="SQL" name="prompt" tools={tools}>
      {isLoggingIn && <LoginForm login={login} fixedUser={about.user} onLogin={logIn} />}
      <div
        ref={transcript}
        class="transcript"
        role="log"
        aria-label="Statements and results"
        tabIndex={exchanges.length > 0 ? 0 : -1}
      >
        {views}
      </div>
      <SqlInput
        state={prompt.input}
        isRunning={isRunning}
        onRun={(sql) => void run(sql)}
        onCancel={() => sessions.at(node)?.cancel()}
      />
    </Panel>
  );
}
