/* transport/disk/birth.h: notices that a data directory is a copy, by the birth times of its files.
 * Why: a copy may lack what the peer has promised since, and nothing in its bytes shows that. But
 * no tool can copy the time at which a file was created. The file "birth" has the birth times of
 * "head" and of itself. A copy of the directory has other ones. The peer creates that file anew at
 * each start and stop, so an older one that is copied over it in place differs too. Where the file
 * or the birth times are missing, nothing counts as a copy. */
#ifndef DUN_TRANSPORT_DISK_BIRTH_H
#define DUN_TRANSPORT_DISK_BIRTH_H

/* These take the descriptor of the directory. */
bool birth_shows_copy(int dir);
/* Declares the present files to be the originals. If it cannot write, it leaves no record. */
void birth_record(int dir);
void birth_forget(int dir); /* before "head" is replaced */

#endif
