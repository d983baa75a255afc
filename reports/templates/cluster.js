'use strict';
/* global ClusterWires */
/* exported ClusterView */

/**
 * The output of `Cluster::to_json`.
 * @typedef {{name: string, kind: string}} ClusterNode
 * @typedef {{index: number, term: number, label: string, committed?: boolean}} ClusterEntry
 * @typedef {{at: number, node: number, status?: string, clock?: number, role?: string, leads?: boolean, owner?: string,
 *   token?: number, expires?: number, replicated?: boolean, synced?: boolean, term?: number, log?: ClusterEntry[],
 *   balance?: number, debits?: number, highest_token?: number}} ClusterState
 * @typedef {{from: number, to: number, sent: number, arrived?: number, label: string, heartbeat?: boolean}} ClusterMessage
 * @typedef {{a: number, b: number, from: number, to?: number}} ClusterCut
 * @typedef {{nodes: ClusterNode[], states: ClusterState[], messages: ClusterMessage[], cuts: ClusterCut[], omitted?: number,
 *   truncated?: number}} ClusterData
 */
/**
 * An instant to draw. `actor` and `emphasis` are those of the step that happens at it, if any.
 * @typedef {{time: number, hasOverlap: boolean, actor?: string, emphasis?: string}} ClusterMoment
 */

/** Draws each node as a card with what it knows. All text goes through `textContent`. */
class ClusterView {
  /** The kinds of node, from top to bottom. */
  static #TIERS = ['monitor', 'server', 'proxy', 'client', 'resource'];
  /** @type {Record<string, string | undefined>} */
  static #FAULTS = { paused: '‖ paused', busy: '‖ busy', down: '✕ down' };
  /** A tier with more nodes than this gets small cards. */
  static #ROOMY_MAX = 6;

  #host;
  #map;
  #length;
  #interactive;
  #observer = new ResizeObserver(() => this.#layOut());
  /** @type {ClusterMoment} */
  #moment = { time: 0, hasOverlap: false };
  /** @type {{node: ClusterNode, states: ClusterState[], keys: Set<string>, element: HTMLElement, drawn?: string}[]} */
  #cards = [];
  /** @type {ClusterWires | undefined} */
  #wires;
  /** The time from which the data has no states. */
  #truncated = Infinity;

  /**
   * @param {Element} host
   * @param {number} length The duration of the timeline.
   * @param {boolean} interactive
   */
  constructor(host, length, interactive) {
    this.#host = host;
    this.#length = length;
    this.#interactive = interactive;
    this.#map = ClusterView.#element('div', interactive ? 'map interactive' : 'map');
    host.prepend(this.#map);
    this.#observer.observe(this.#map);
    this.#heartbeats.onchange = () => this.draw(this.#moment);
  }

  destroy() {
    this.#observer.disconnect();
    this.#heartbeats.onchange = null;
    this.#map.remove();
  }

  /**
   * Returns the messages that lead to a node's step, oldest first.
   * @param {number} time
   * @param {string} [actor]
   */
  leadingTo(time, actor) {
    return this.#wires?.leadingTo(time, actor) ?? [];
  }

  /** @param {ClusterMoment} moment */
  draw(moment) {
    this.#moment = moment;
    if (!this.#wires) return this.#layOut();
    this.#drawCards();
    this.#wires.draw(moment, this.#heartbeats.checked);
  }

  get #heartbeats() {
    return /** @type {HTMLInputElement} */ (this.#host.querySelector('[name=heartbeats]'));
  }

  /** A page can have dozens of views, so each is built when it first becomes visible. */
  #layOut() {
    if (!this.#map.offsetWidth) return;
    const wires = (this.#wires ??= this.#build());
    this.#drawCards();
    // Where the page fixes the height, the cards shrink to fit it.
    for (let scale = 1.2; scale > 0.5; scale -= 0.04) {
      this.#map.style.setProperty('--scale', scale.toFixed(2));
      const last = this.#map.querySelector('.tier:last-of-type')?.getBoundingClientRect();
      if (!last || last.bottom <= this.#map.getBoundingClientRect().bottom + 1) break;
    }
    wires.layOut(this.#cards.map((card) => card.element));
    this.draw(this.#moment);
  }

  #build() {
    const data = ClusterView.#unpack(this.#host.querySelector('script')?.textContent ?? '');
    /** @type {(element: Element, detail: object) => void} */
    const pick = (element, detail) => {
      element.dispatchEvent(new CustomEvent('stagepick', { bubbles: true, detail: { ...detail, element } }));
    };
    this.#cards = data.nodes.map((node, index) => {
      const element = ClusterView.#element(this.#interactive ? 'button' : 'div', 'node');
      element.dataset.node = node.name;
      if (this.#interactive) element.onclick = () => pick(element, { node: node.name });
      return { node, element, states: data.states.filter((state) => state.node === index), keys: new Set() };
    });
    const isAccess = (/** @type {ClusterMessage} */ it) => it.label === 'read' && data.nodes[it.to].kind === 'server';
    if (data.messages.some(isAccess)) {
      for (const state of data.states) if (state.balance !== undefined) state.role ??= 'in the lock service';
    }
    // Every run has a downstream service, but few workloads use it.
    const isUsed = (/** @type {number} */ node) =>
      data.messages.some((it) => it.to === node) || this.#cards[node].states.some((it) => it.balance !== undefined);
    for (const name of ClusterView.#TIERS) {
      const cards = this.#cards.filter(({ node }, index) => node.kind === name && (name !== 'resource' || isUsed(index)));
      if (cards.length === 0) continue;
      // The cards of a tier keep a line for every key that any of them ever has, so that the layout never moves.
      const keys = new Set(cards.flatMap((card) => card.states.flatMap(Object.keys)));
      for (const card of cards) card.keys = keys;
      const tier = ClusterView.#element('div', `tier ${name}s`, ...cards.map((card) => card.element));
      tier.classList.toggle('crowded', cards.length > ClusterView.#ROOMY_MAX);
      const isInside = (/** @type {number} */ node) => cards.includes(this.#cards[node]);
      tier.classList.toggle('meshed', data.messages.some((it) => it.from !== it.to && isInside(it.from) && isInside(it.to)));
      if (cards.length === 5 && tier.matches('.servers:not(.meshed)')) this.#map.classList.add('can-split');
      this.#map.append(tier);
    }
    this.#truncated = data.truncated ?? Infinity;
    const wires = new ClusterWires(this.#map, data, this.#length, this.#interactive ? pick : undefined);
    this.#host.querySelector('.trail')?.replaceChildren(ClusterView.#seconds(wires.trail));
    // Heartbeats are left out first, so if any remain, no other message is missing.
    const [omitted, areHeartbeats] = [this.#host.querySelector('.omitted'), data.messages.some((it) => it.heartbeat)];
    omitted?.replaceChildren(data.omitted ? `${data.omitted} ${areHeartbeats ? 'heartbeats' : 'messages'} left out` : '');
    omitted?.classList.toggle('for-heartbeats', areHeartbeats);
    return wires;
  }

  #drawCards() {
    const { time, hasOverlap, actor, emphasis } = this.#moment;
    this.#map.classList.toggle('truncated', time >= this.#truncated);
    for (const card of this.#cards) {
      const { node, states, keys, element } = card;
      const state = states.filter((it) => it.at <= time).pop() ?? { at: 0, node: 0 };
      const isHolder = node.kind === 'client' && state.role === 'holder';
      const classes = { leads: state.leads, holder: isHolder, double: isHolder && hasOverlap, acts: node.name === actor };
      for (const [name, applies] of Object.entries(classes)) element.classList.toggle(name, Boolean(applies));
      Object.assign(element.dataset, { status: state.status ?? 'up', emphasis: classes.acts ? emphasis : '' });
      const drawn = `${states.indexOf(state)} ${classes.double}`;
      if (card.drawn !== drawn) element.replaceChildren(...ClusterView.#lines(node, state, keys, classes.double));
      card.drawn = drawn;
      const lease = element.querySelector('.lease');
      if (lease instanceof HTMLElement && state.expires !== undefined) {
        const left = Math.max(0, state.expires - time);
        const longest = states.reduce((most, it) => Math.max(most, (it.expires ?? 0) - it.at), 1);
        // A long token leaves no room for words.
        const [rest, ended] = (state.token ?? 0) < 1e4 ? [' left', 'lease ended'] : ['', 'ended'];
        const text = left > 0 ? ClusterView.#seconds(left) + rest : ended;
        if (lease.textContent !== text) lease.textContent = text;
        lease.style.setProperty('--left', `${(100 * left) / longest}%`);
      }
    }
  }

  /**
   * @param {ClusterNode} node
   * @param {ClusterState} state
   * @param {Set<string>} keys
   * @param {boolean} isDouble
   */
  static #lines(node, state, keys, isDouble) {
    /** @type {(name: string, ...children: (Node | string)[]) => HTMLElement} */
    const span = (name, ...children) => ClusterView.#element('span', name, ...children);
    /** @type {(name: string, value: string | number | undefined) => HTMLElement} */
    const field = (name, value) =>
      value === undefined ? span('') : span(name.replace(' ', '-'), `${name} `, ClusterView.#element('b', '', String(value)));
    /** @param {'replicated' | 'synced'} name */
    const mark = (name) => (state[name] === undefined ? '' : span(`${name} is-${state[name]}`, `${state[name] ? '✓ ' : '✗ un'}${name}`));
    /** @param {ClusterEntry} entry */
    const cell = ({ index, term, label, committed }) => {
      const title = `entry ${index}, term ${term}, ${committed ? 'committed' : 'not committed'}: ${label}`;
      return Object.assign(span(committed ? 'entry committed' : 'entry', String(index), ClusterView.#element('sub', '', String(term))), { title });
    };
    const { role, owner, token, clock, debits } = state;
    const isClient = node.kind === 'client';
    const fault = ClusterView.#FAULTS[state.status ?? ''];
    const offset = clock && `clock ${clock < 0 ? '−' : '+'}${ClusterView.#seconds(Math.abs(clock))}`;
    const title = `${state.leads ? '★ ' : ''}${isDouble ? '! double ' : ''}${role ?? ''}`;
    const lines = [
      span('head', Object.assign(span('name', node.name), { title: node.name }), span('role', title)),
      span('faults', ...[fault, offset].flatMap((text) => (text ? [span('', text)] : []))),
      keys.has('owner') && span('line', owner ? field('owner', owner) : span('free', fault === '✕ down' ? '' : 'no owner')),
      (isClient || keys.has('expires') || keys.has('token')) &&
        span('line', field('token', token), state.expires === undefined ? '' : span('lease')),
      (keys.has('replicated') || keys.has('synced')) && span(keys.has('replicated') && keys.has('synced') ? 'line marks both' : 'line marks', mark('replicated'), mark('synced')),
      keys.has('term') && span('line', field('term', state.term), span('log', ...(state.log ?? []).map(cell).reverse())),
      keys.has('balance') && span('line books', field('balance', state.balance?.toLocaleString('en')), field('debits', debits)),
      keys.has('highest_token') && span('line books', field('highest token', state.highest_token ?? 'none')),
    ];
    return lines.flatMap((line) => (line ? [line] : []));
  }

  /**
   * Reverses `pack` in page/stage/pack.rs.
   * @param {string} json
   * @returns {ClusterData}
   */
  static #unpack(json) {
    const data = JSON.parse(json);
    for (const shape of data.shapes) shape.log &&= shape.log.map((/** @type {number} */ entry) => data.shapes[entry]);
    for (const [list, start, end] of [['states', 'at', 'expires'], ['messages', 'sent', 'arrived']]) {
      let time = 0;
      data[list] = data[list].map((/** @type {number[]} */ [shape, since, until]) => {
        time += since;
        return { ...data.shapes[shape], [start]: time, ...(until !== undefined && { [end]: time + until }) };
      });
    }
    return data;
  }

  /** @param {number} time */
  static #seconds(time) {
    return time < 99500 ? `${Math.ceil(time / 1000)} ms` : `${(time / 1e6).toFixed(time < 1e8 ? 1 : 0)} s`;
  }

  /**
   * @param {string} tag
   * @param {string} className
   * @param {...(Node | string)} children
   */
  static #element(tag, className, ...children) {
    const element = Object.assign(document.createElement(tag), { className });
    element.append(...children);
    return element;
  }
}
