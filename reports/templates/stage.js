'use strict';
/* global ClusterView */
/* exported Stage */

/**
 * Drives the timeline, the cluster view and the captions of one `<figure class="stage">` from one playhead.
 * Times are microseconds of the run.
 */
class Stage {
  /** The real time that playing takes to cross the timeline, to carry one message of a step, and to dwell on a step. */
  static #PACE_MS = { crossing: 10000, message: 450, dwell: 900 };

  #figure;
  #pictures;
  /** One for each step, then the outcome. */
  #captions;
  #scrubber;
  #cluster;
  #from;
  #to;
  #listeners = new AbortController();
  /** The current caption, or -1 before the first step. */
  #index = -1;
  #time = 0;
  #frame = 0;

  /**
   * Maps a time to a position on a timeline. A page that zooms replaces it.
   * @type {(svg: SVGSVGElement, time: number) => number}
   */
  xOf = (svg, time) => {
    const [left, right] = [Number(svg.dataset.left), Number(svg.dataset.right)];
    return left + ((time - this.#from) / (this.#to - this.#from)) * (right - left);
  };

  /**
   * @param {HTMLElement} figure
   * @param {{interactive?: boolean}} [options] `interactive` turns nodes and links into buttons.
   */
  constructor(figure, { interactive = false } = {}) {
    this.#figure = figure;
    this.#pictures = [...figure.querySelectorAll('svg')].filter((svg) => svg.matches('.picture'));
    this.#captions = [...figure.querySelectorAll('p')].filter((it) => it.matches('.captions > *'));
    this.#scrubber = /** @type {HTMLInputElement} */ (figure.querySelector('.scrubber'));
    this.#from = Number(this.#pictures[0].dataset.from);
    this.#to = Number(this.#pictures[0].dataset.to);
    for (const part of figure.querySelectorAll('.controls, .cluster')) part.removeAttribute('hidden');
    const host = figure.querySelector('.cluster');
    this.#cluster = host && new ClusterView(host, this.#to - this.#from, interactive);

    /** @type {(selector: string, type: string, listener: (event: Event) => void) => void} */
    const on = (selector, type, listener) => {
      for (const it of figure.querySelectorAll(selector)) it.addEventListener(type, listener, this.#listeners);
    };
    const isBetweenSteps = () => this.#index >= 0 && this.#time > this.#timeOf(this.#index);
    on('[name=back]', 'click', () => this.#jump(isBetweenSteps() ? this.#index : this.#index - 1));
    on('[name=step]', 'click', () => this.#jump(this.#index + 1));
    on('[name=play]', 'click', () => (this.#frame ? this.pause() : this.play()));
    on('.scrubber', 'input', () => this.seek(this.#from + (this.#to - this.#from) * Number(this.#scrubber.value)));
    on('.picture', 'click', (event) => this.#seekPointer(/** @type {MouseEvent} */ (event)));

    const opening = this.#captions.findIndex((caption) => caption.matches('.opening'));
    this.#show(opening < 0 ? Infinity : opening);
  }

  get time() {
    return Math.round(this.#time);
  }

  /**
   * Pauses at a time, which is clamped to the timeline.
   * @param {number} time
   */
  seek(time) {
    this.pause();
    this.#time = Math.max(this.#from, Math.min(this.#to, Math.round(time)));
    this.#index = this.#captions.filter((_, index) => this.#timeOf(index) <= this.#time).length - 1;
    this.draw();
  }

  pause() {
    cancelAnimationFrame(this.#frame);
    this.#frame = 0;
    this.#label('[name=play]', 'Play');
  }

  /** Plays to the end, slowing down for the messages that lead to each step. Reduced motion skips from step to step. */
  play() {
    const pace = Stage.#PACE_MS;
    const isOver = () => this.#index === this.#captions.length - 1;
    const skips = matchMedia('(prefers-reduced-motion: reduce)').matches;
    if (isOver()) this.seek(this.#from);
    this.pause();
    let movesFrom = performance.now();
    /** @param {number} now */
    const tick = (now) => {
      if (isOver()) return this.pause();
      this.#frame = requestAnimationFrame(tick);
      if (now < movesFrom) return;
      const next = this.#timeOf(this.#index + 1);
      const chain = this.#cluster?.leadingTo(next, this.#actorOf(this.#index + 1)) ?? [];
      const ends = [...chain.map((message) => message.sent), next];
      const leg = ends.findIndex((end) => end > this.#time);
      const fullSpeed = (this.#to - this.#from) / pace.crossing;
      const speed = leg > 0 ? Math.min(fullSpeed, (ends[leg] - ends[leg - 1]) / pace.message) : fullSpeed;
      this.#time = skips || leg < 0 ? next : Math.min(ends[leg], this.#time + (now - movesFrom) * speed);
      movesFrom = now;
      if (this.#time < next) return this.draw();
      movesFrom += pace.dwell * (skips ? 2 : 1);
      this.#show(this.#index + 1);
    };
    this.#label('[name=play]', 'Pause');
    this.#frame = requestAnimationFrame(tick);
  }

  destroy() {
    this.pause();
    this.#listeners.abort();
    this.#cluster?.destroy();
  }

  /** Draws the current time. */
  draw() {
    const time = this.#time;
    this.#captions.forEach((caption, index) => caption.toggleAttribute('hidden', index !== this.#index));
    this.#pictures.forEach((svg) => this.#drawPlayhead(svg));
    const clock = `${(Math.round(time / 1000) / 1000).toFixed(3)} s`;
    this.#scrubber.value = String((time - this.#from) / (this.#to - this.#from));
    this.#scrubber.setAttribute('aria-valuetext', clock);
    this.#label('.controls time', clock);
    // The checker decides when there are two holders, and the timeline carries its result.
    const overlaps = [...this.#pictures[0].querySelectorAll('rect')].filter((it) => it.matches('.overlap'));
    const hasOverlap = overlaps.some(({ dataset }) => Number(dataset.a) <= time && time <= Number(dataset.b));
    const step = this.#index >= 0 && time === this.#timeOf(this.#index) ? this.#captions[this.#index] : undefined;
    this.#cluster?.draw({ time, hasOverlap, actor: step && this.#actorOf(this.#index), emphasis: step?.dataset.emphasis });
    this.#figure.dispatchEvent(new CustomEvent('stagetime', { bubbles: true, detail: { time: this.time } }));
  }

  /** @param {number} index */
  #timeOf(index) {
    return Number(this.#captions[index].dataset.at ?? this.#to);
  }

  /** @param {number} index */
  #actorOf(index) {
    return this.#captions[index].querySelector('.actor')?.textContent ?? undefined;
  }

  /** @param {number} index */
  #show(index) {
    this.#index = Math.max(-1, Math.min(this.#captions.length - 1, index));
    this.#time = this.#index < 0 ? this.#from : this.#timeOf(this.#index);
    this.draw();
  }

  /** @param {number} index */
  #jump(index) {
    this.pause();
    this.#show(index);
  }

  /**
   * @param {string} selector
   * @param {string} text
   */
  #label(selector, text) {
    const element = this.#figure.querySelector(selector);
    if (element && element.textContent !== text) element.textContent = text;
  }

  /** @param {MouseEvent} event A click on a timeline. */
  #seekPointer(event) {
    const svg = /** @type {SVGSVGElement} */ (event.currentTarget);
    const { x } = new DOMPoint(event.clientX, event.clientY).matrixTransform(svg.getScreenCTM()?.inverse());
    // Bisection inverts any `xOf`.
    let [early, late] = [this.#from, this.#to];
    while (late - early > 0.5) {
      const middle = (early + late) / 2;
      [early, late] = this.xOf(svg, middle) < x ? [middle, late] : [early, middle];
    }
    this.seek(late);
  }

  /**
   * Moves the cursor, and marks what lies after it, so that a lesson's style sheet can hide the future.
   * @param {SVGSVGElement} svg
   */
  #drawPlayhead(svg) {
    const [x, left, right] = [this.xOf(svg, this.#time), Number(svg.dataset.left), Number(svg.dataset.right)];
    for (const mark of svg.querySelectorAll('[data-a]:not(.time)')) {
      mark.classList.toggle('future', Number(mark.getAttribute(mark.matches('.message') ? 'data-b' : 'data-a')) > this.#time);
    }
    const cursor = svg.querySelector('.cursor');
    for (const name of ['x1', 'x2']) cursor?.setAttribute(name, String(x >= left && x < right ? x : -9));
    const veil = svg.querySelector('.veil') ?? document.createElementNS(svg.namespaceURI, 'rect');
    // The veil dims the rest of each bar, but no label or write at the cursor.
    if (!veil.isConnected) cursor?.before(veil, ...svg.querySelectorAll('circle, text'));
    const attributes = { class: 'veil', x, width: Math.max(0, right - x), height: cursor?.getAttribute('y2') };
    for (const [name, value] of Object.entries(attributes)) veil.setAttribute(name, String(value));
  }
}
