'use strict';
/* global Dom */
/* exported FaultEditor */

/** The menu that adds a fault, and the list in which faults are moved, resized and removed. */
class FaultEditor {
  /** @type {Record<string, (fault: Fault) => string>} */
  static #NAMES = {
    'pause-before-write': ({ node }) => `Pause ${node} just before it writes`,
    pause: ({ node }) => `Pause ${node}`,
    'power-off': ({ node }) => `Cut the power of ${node}`,
    'clock-step': ({ node }) => `Step the clock of ${node}`,
    isolate: ({ node }) => `Partition ${node} from all others`,
    cut: ({ node, to }) => `Cut the link ${node} – ${to}`,
  };
  /** @type {[FaultKey, string][]} */
  static #FIELDS = [['at', 'at'], ['write', 'write no.'], ['duration', 'for'], ['by', 'by']];

  #ranges;
  #edit;
  /** The faults in the list, without their numbers. */
  #shape = '';

  /**
   * @param {Catalogue['ranges']} ranges
   * @param {(change: (faults: Fault[]) => void) => void} edit Applies a change to the schedule and runs it.
   */
  constructor(ranges, edit) {
    this.#ranges = ranges;
    this.#edit = edit;
    const menu = /** @type {HTMLDialogElement} */ (Dom.get('menu'));
    menu.addEventListener('click', ({ target }) => target === menu && menu.close());
  }

  /**
   * Opens the menu of a node or link.
   * @param {PlayedRun} run
   * @param {{node?: string, link?: string[], element: Element}} pick
   * @param {number} at
   */
  offer(run, { node = '', link, element }, at) {
    const names = link ?? [node];
    const nextWrite = (/** @type {Fault} */ { node }) => run.writes[node].find(([, sent]) => sent >= at)?.[0] ?? 0;
    const buttons = run.offers
      .filter((it) => names.every((name) => name === it.node || name === it.to))
      .map((it) => (it.write ? { ...it, write: nextWrite(it) } : { ...it, at }))
      .filter((it) => it.write !== 0)
      .sort((one, other) => Number('to' in one) - Number('to' in other))
      .map((fault) => {
        const onclick = () => this.#edit((faults) => faults.push(fault));
        return Dom.make('button', { name: fault.kind, onclick }, FaultEditor.#NAMES[fault.kind](fault));
      });
    Dom.get('menu-title').textContent = `${names.join(' – ')} at ${Dom.seconds(at)}`;
    const excuse = link ? 'This link cannot be cut by itself. Partition one of its nodes.' : 'This is part of the lock service. Choose one of its servers.';
    Dom.get('offers').replaceChildren(...(buttons.length ? buttons : [excuse]));
    const menu = /** @type {HTMLDialogElement} */ (Dom.get('menu'));
    menu.showModal();
    const { right, top } = element.getBoundingClientRect();
    menu.style.left = `${Math.max(8, Math.min(right, innerWidth - menu.offsetWidth - 24))}px`;
    menu.style.top = `${Math.max(8, Math.min(top, innerHeight - menu.offsetHeight - 8))}px`;
  }

  /**
   * Shows the faults of a run. Rows are kept if possible, so that a drag or the focus survives.
   * @param {PlayedRun} run
   */
  show({ setup: { faults }, fired, end }) {
    const list = Dom.get('faults');
    const shape = faults.map((it) => FaultEditor.#NAMES[it.kind](it)).join();
    if (shape !== this.#shape) {
      const hadFocus = list.contains(document.activeElement);
      list.replaceChildren(...faults.map((fault, index) => this.#row(fault, index)));
      if (hadFocus) (list.querySelector('button') ?? Dom.get('lock')).focus({ preventScroll: true });
      this.#shape = shape;
    }
    faults.forEach((fault, index) => {
      list.children[index].classList.toggle('missed', !fired[index]);
      for (const input of list.children[index].querySelectorAll('input')) {
        const value = Number(fault[/** @type {FaultKey} */ (input.name)]) / (input.name === 'write' ? 1 : 1000);
        // A slider that is being dragged keeps its scale.
        if (input.matches('[type=range]:active')) continue;
        if (input.type === 'range') {
          const reach = Math.ceil(Math.max(Math.abs(value), input.name === 'at' ? end / 1000 : 30));
          Object.assign(input, { min: input.name === 'by' ? -reach : 0, max: reach });
        }
        input.value = String(value);
      }
    });
  }

  /**
   * @param {Fault} fault
   * @param {number} index
   */
  #row(fault, index) {
    const name = FaultEditor.#NAMES[fault.kind](fault);
    const fields = FaultEditor.#FIELDS.filter(([key]) => key in fault).map(([key, label]) => {
      const [unit, [low, high]] = [key === 'write' ? 1 : 1000, this.#ranges[key]];
      /** @param {Event} event */
      const set = ({ target }) => {
        const value = Math.round(/** @type {HTMLInputElement} */ (target).valueAsNumber * unit);
        this.#edit((faults) => Number.isNaN(value) || (faults[index][key] = Math.max(low, Math.min(high, value))));
      };
      const common = { name: key, ariaLabel: `${name}: ${label}` };
      const number = Dom.make('input', { ...common, type: 'number', step: 'any', onchange: set });
      const slider = Dom.make('input', { ...common, type: 'range', step: '0.1', oninput: set });
      return Dom.make('span', { className: 'field' }, label, number, ...(unit === 1 ? [] : ['s', slider]));
    });
    const onclick = () => this.#edit((faults) => faults.splice(index, 1));
    const remove = Dom.make('button', { type: 'button', name: 'remove', ariaLabel: `Remove: ${name}`, onclick }, 'Remove');
    return Dom.make('li', {}, Dom.make('b', {}, `${index + 1}. ${name}`), ...fields, remove);
  }
}
