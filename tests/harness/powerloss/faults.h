/* Fault injection, controlled by another process through shared memory. See faults.c. */
#ifndef FAULTS_H
#define FAULTS_H

/* Called before a write to a tracked file. Returns 0, or the errno with which the write must fail. */
int faults_on_write(void);

/* Called before an fsync of a tracked file. Sleeps for the injected delay, then returns 0 or the errno to fail
 * with.
 */
int faults_on_flush(void);

#endif
