/** The SQL tab: the prompt on a page of its own. */
import { useState } from 'preact/hooks';
import { get } from '../net/requests.ts';
import { usePoll } from '../net/use-poll.ts';
import { Alarm } from '../parts/alarm.tsx';
import type { ViewProps } from '../view-props.ts';
import { PromptView } from './prompt-view.tsx';

const MEMBERS_EVERY_MS = 5000;

export function SqlView(view: ViewProps) {
  const { about, isShown } = view;
  const [members, setMembers] = useState<readonly number[]>([]);
  // Only the demo's own page can query every node.
  const failure = usePoll(
    () => get('/console/api/figures'),
    (figures) => setMembers(figures.members.map(({ id }) => id)),
    isShown && about.node === undefined ? MEMBERS_EVERY_MS : undefined,
  );
  return (
    <div class="sql-tab">
      <Alarm failure={failure} isOld={false} />
      {view.prompt.exchanges.length === 0 && (
        <p class="remark">
          To see what a transaction does in the cluster, press Trace, run the transaction, and press
          Trace again. The <a href="#live">Live tab</a> shows the Raft logs
          {about.node === undefined && ', and has a guided tour'}.
        </p>
      )}
      <PromptView view={view} nodes={about.node === undefined ? members : [about.node]} />
    </div>
  );
}
