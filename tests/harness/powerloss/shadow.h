/* The shadow: a copy of each file as of its last fsync, which is what would survive a power loss.
 *
 * shadow.c maintains it and documents the layout and rules. interpose.c reports the program's file operations.
 */
#ifndef SHADOW_H
#define SHADOW_H

#include <stdbool.h>
#include <sys/stat.h>
#include <sys/types.h>

/* A tracked file under the root. NULL represents any other descriptor. */
struct inode;

/* Returns whether a root is configured. Without one, the library only forwards calls. */
bool shadow_is_on(void);

/* Returns the tracked file for fd, or NULL. */
struct inode *shadow_of(int fd);

/* Records an open. `existed` is true if the file existed before, and `truncated` if the open emptied it. */
void shadow_opened(int fd, bool existed, bool truncated);

/* Marks bytes [at, at + length) dirty. Call it after the write and before returning to the program. */
void shadow_dirty(struct inode *inode, off_t at, off_t length);

/* Records a truncation. Data beyond `size` is gone, even if the file grows again. */
void shadow_truncated(struct inode *inode, off_t size);

/* Copies the contents of fd to the shadow, or its entries if it is a directory. Call it before the real fsync, so
 * that concurrent writes are not treated as durable.
 */
void shadow_flushed(int fd);

/* Returns whether fd is a file or directory under the root. */
bool shadow_tracks(int fd);

/* Records a failed fsync. As on Linux, later fsyncs do not retry the data that it should have written. */
void shadow_dropped(int fd);

/* Returns whether fsyncs of fd must report success without doing anything (POWERLOSS_LIE_PATTERN). */
bool shadow_lies(int fd);

/* Call these before and after removing or replacing `path` (relative to dir). `gone` is true if that succeeded. */
struct inode *shadow_named(int dir, const char *path);
void shadow_forgotten(struct inode *inode, bool gone);

/* Records the creation of a directory. */
void shadow_made_directory(int dir, const char *path);

/* Exits the process because the program did something that the shadow cannot track. */
void shadow_abort(const char *what);

#endif
