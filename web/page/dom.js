'use strict';
/* exported Dom */

/** Finds and creates elements. Strings always become text. */
class Dom {
  /** @param {string} id */
  static get(id) {
    return /** @type {HTMLElement} */ (document.getElementById(id));
  }

  /** @param {string} id An input or a select. */
  static field(id) {
    return /** @type {HTMLInputElement} */ (Dom.get(id));
  }

  /**
   * @template {keyof HTMLElementTagNameMap} Tag
   * @param {Tag} tag
   * @param {NoInfer<Partial<HTMLElementTagNameMap[Tag]>>} properties
   * @param {(Node | string)[]} children
   */
  static make(tag, properties, ...children) {
    const element = document.createElement(tag);
    Object.assign(element, properties);
    element.append(...children);
    return element;
  }

  /** @param {number} ms */
  static seconds(ms) {
    return `${(ms / 1000).toFixed(3)} s`;
  }
}
