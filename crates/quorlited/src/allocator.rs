//! The server's allocator, which returns freed memory to the kernel promptly, so that a node can run under a small
//! memory limit.
//!
//! mimalloc is fast for small blocks, but it retains freed memory for a few seconds, and it copies a block to enlarge it.
//! With mimalloc alone, a burst of uploads would occupy several times the memory that the node's memory budget has
//! granted to them. Large blocks therefore come from the system allocator, which can enlarge them in place, and lets
//! any thread return their memory to the kernel.
#![allow(unsafe_code)]

use std::alloc::{GlobalAlloc, Layout, System};

use mimalloc::MiMalloc;

/// Blocks of at least this size come from the system allocator. For such blocks, mimalloc would keep one page of
/// 512 KiB or 4 MiB per size class and thread, which no other thread can release. On an idle node with 128 MB of memory,
/// the larger pages occupied 75 MB.
const LARGE_BLOCK_BYTES_MIN: usize = 10 << 10;

/// Allocates small blocks with mimalloc and large blocks with the system allocator.
pub struct ServerAllocator;

// SAFETY: every call is forwarded to one of two correct allocators. The size in a block's layout selects the allocator,
// and callers pass the same layout when they free or resize the block.
unsafe impl GlobalAlloc for ServerAllocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.size() < LARGE_BLOCK_BYTES_MIN {
            unsafe { MiMalloc.alloc(layout) }
        } else {
            unsafe { System.alloc(layout) }
        }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if layout.size() < LARGE_BLOCK_BYTES_MIN {
            unsafe { MiMalloc.alloc_zeroed(layout) }
        } else {
            unsafe { System.alloc_zeroed(layout) }
        }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if layout.size() < LARGE_BLOCK_BYTES_MIN {
            unsafe { MiMalloc.dealloc(block, layout) }
        } else {
            unsafe { System.dealloc(block, layout) }
        }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        match (layout.size() < LARGE_BLOCK_BYTES_MIN, size < LARGE_BLOCK_BYTES_MIN) {
            (true, true) => unsafe { MiMalloc.realloc(block, layout, size) },
            (false, false) => unsafe { System.realloc(block, layout, size) },
            // SAFETY: the caller guarantees that `size` is valid for the alignment, and both blocks are long enough.
            _ => unsafe {
                let moved = self.alloc(Layout::from_size_align_unchecked(size, layout.align()));
                if !moved.is_null() {
                    moved.copy_from_nonoverlapping(block, layout.size().min(size));
                    self.dealloc(block, layout);
                }
                moved
            },
        }
    }
}

// SAFETY: this is the signature in `mimalloc.h`, and the function can be called on any thread at any time.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
}

/// Makes both allocators return their free memory to the kernel.
pub(crate) fn release_free_memory() {
    mi_collect(true);
    store::release_free_memory();
}
