package dev.outrider.task;

/** A method of a task handler or a listener, for one of the types that it receives. */
interface Recipient {
  /** Returns the type of the tasks or events. */
  String type();

  PayloadMethod method();

  /** Reports whether the class of the payload parameter has selected the type. */
  boolean selectsByClass();
}
