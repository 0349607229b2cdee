/*
 * bench_alone: what one durable put costs without any program: one fdatasync and
 * one loopback round trip.
 *
 * Thread rule: one thread; the other end of the loopback is a thread of its own.
 */
#ifndef VS_TESTS_BENCH_ALONE_H
#define VS_TESTS_BENCH_ALONE_H

#include <stdbool.h>
#include <stdint.h>

/*
 * Medians of times repetitions, added: write bytes over a part of a file in dir
 * that was written before and fdatasync; send bytes to a thread over TCP and get
 * one back.  False: errno.
 */
bool alone_put_ms(const char *dir, uint32_t bytes, unsigned times, double *ms);

#endif
