'use strict';
/* global Dom, Stage */
/* exported ResultView */

/** Shows a run: the task, the verdict, the stage, the narrative and the downloads. */
class ResultView {
  /** The first playhead, in microseconds: the first holder is at work. */
  static #OPENING = 2_000_000;

  /** @type {Stage | undefined} */
  stage;
  #catalogue;
  #play;

  /**
   * @param {Catalogue} catalogue
   * @param {(setup: Setup) => void} play
   */
  constructor(catalogue, play) {
    this.#catalogue = catalogue;
    this.#play = play;
  }

  /** @param {PlayedRun} run */
  show(run) {
    this.#task(run);
    this.#verdict(run);
    this.#stage(run);
    this.#story(run);
    Dom.get('digest').textContent = run.digest;
    for (const [id, text] of [['download', run.saved], ['toml', run.toml]]) {
      const link = /** @type {HTMLAnchorElement} */ (Dom.get(id));
      URL.revokeObjectURL(link.href);
      link.href = URL.createObjectURL(new Blob([text]));
    }
  }

  /**
   * Returns the next step for a newcomer.
   * @param {PlayedRun} run
   */
  #guide({ setup, verdict, fixes }) {
    if (verdict.signal === 'fail') {
      const cause = setup.fence !== 'off' ? 'This fence was not enough.' : setup.faults.length ? 'You broke it.' : 'This lock fails without any fault.';
      const isFenceFix = setup.fence === 'off' && fixes.some((it) => it.setup.fence !== 'off');
      const next = isFenceFix ? 'Then switch on the fence, which makes the ledger reject stale requests, and watch the same run again.'
        : fixes.length ? 'Then try a tested fix.' : 'The text below says what would have helped.';
      return `${cause} Press Play to see how. ${next}`;
    }
    if (!setup.faults.length) {
      return 'Two clients take turns to debit one ledger under a lock. Try to lose a debit: click the holder of the lock in the cluster, and pause it just before it writes. Any node or link can fail at the playhead.';
    }
    if (!verdict.is_tested) return 'This run tested nothing. Move the fault to a moment when a client is at work, or make it shorter.';
    return setup.fence !== 'off' && verdict.signal === 'warn'
      ? 'A fence guards the data, not the lock. Switch it off and on to compare, or try another lock.'
      : 'No debit was lost in this run. Move the fault or make it last longer with the sliders below, or add another.';
  }

  /** @param {PlayedRun} run */
  #task(run) {
    const { challenge } = run;
    const all = this.#catalogue.challenges;
    const index = all.findIndex((it) => it.setup.challenge === run.setup.challenge);
    const title = challenge && Dom.make('b', {}, challenge.solved ? 'Solved. ' : all[index].title);
    Dom.get('guide').replaceChildren(...(title ? [title, challenge.solved ?? ''] : [this.#guide(run)]));
    const conditions = challenge?.solved ? [] : (challenge?.conditions ?? []);
    Dom.get('conditions').replaceChildren(...conditions.map(([text, isMet]) => Dom.make('li', {}, `${isMet ? '☑' : '☐'} ${text}`)));
    const hint = /** @type {HTMLDetailsElement} */ (Dom.get('hint'));
    hint.hidden = !conditions.length;
    hint.open &&= hint.children[1].textContent === challenge?.hint;
    hint.children[1].textContent = challenge?.hint ?? '';

    const isDone = challenge ? challenge.solved : run.setup.fence !== 'off' && run.verdict.signal === 'warn';
    const next = isDone ? all[index + 1] : undefined;
    // A challenge on the same lock with another fence continues from the last solution.
    const continues = challenge && next?.setup.lock === run.setup.lock && next.setup.fence !== run.setup.fence;
    Object.assign(Dom.get('next'), {
      hidden: !next,
      textContent: `Next: ${next?.title}`,
      onclick: () => {
        Dom.get('challenge').focus();
        if (next) this.#play({ ...next.setup, faults: continues ? run.setup.faults : [] });
      },
    });
  }

  /** @param {PlayedRun} run */
  #verdict({ verdict, fixes }) {
    Dom.get('verdict').className = verdict.signal;
    Dom.get('headline').textContent = verdict.headline;
    Dom.get('finding').textContent = verdict.blame;
    Dom.get('caveats').textContent = verdict.caveats.join(' ');
    const buttons = fixes.map(({ label, setup }) => {
      const onclick = () => {
        Dom.get('fenced').focus();
        this.#play(setup);
      };
      return Dom.make('button', { type: 'button', onclick }, label);
    });
    Dom.get('fixes').replaceChildren(...(buttons.length ? ['Fixes, tested on this seed: ', ...buttons] : []));
  }

  /**
   * Replaces the stage, keeping the playhead and the focus.
   * @param {PlayedRun} run
   */
  #stage(run) {
    const host = Dom.get('stage');
    const time = this.stage?.time ?? ResultView.#OPENING;
    const focused = host.contains(document.activeElement) ? document.activeElement : null;
    const key = ['data-node', 'data-link', 'name'].find((it) => focused?.hasAttribute(it));
    this.stage?.destroy();
    host.innerHTML = run.stage;
    this.stage = new Stage(/** @type {HTMLElement} */ (host.firstElementChild), { interactive: true });
    this.stage.seek(time);
    const same = key ? host.querySelector(`[${key}="${CSS.escape(focused?.getAttribute(key) ?? '')}"]`) : null;
    /** @type {?HTMLElement} */ (same)?.focus({ preventScroll: true });
  }

  /** @param {PlayedRun} run */
  #story({ steps, ending, setting, verdict }) {
    const step = (/** @type {PlayedRun['steps'][0]} */ { micros, actor, text, note, emphasis }) => {
      const onclick = () => {
        this.stage?.seek(micros);
        Dom.get('stage').scrollIntoView({ block: 'nearest' });
      };
      const time = Dom.make('button', { type: 'button', onclick }, Dom.seconds(Math.round(micros / 1000)));
      const words = Dom.make('span', {}, Dom.make('b', {}, actor), ` ${text}`, Dom.make('em', {}, note ?? ''));
      return Dom.make('li', { className: emphasis }, time, words);
    };
    Dom.get('steps').replaceChildren(...steps.map(step));
    const sections = [...ending, { ...setting, paragraphs: [...setting.paragraphs, ...verdict.notes] }];
    Dom.get('story').replaceChildren(
      ...sections.flatMap((it) => [Dom.make('h2', {}, it.title), ...it.paragraphs.map((text) => Dom.make('p', {}, text))]),
    );
  }
}
