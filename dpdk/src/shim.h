/* Rialto's interface to DPDK. It uses only integers and pointers and no rte_ type, so its users do
 * not depend on the layout of DPDK's structs.
 *
 * Functions that can fail return a negative errno value, or return NULL and store such a value in
 * *error. */
#ifndef RIALTO_DPDK_SHIM_H
#define RIALTO_DPDK_SHIM_H

#include <stddef.h>
#include <stdint.h>

/** A pool of packet buffers. */
struct rialto_pool;

/** A packet buffer. */
struct rialto_mbuf;

/** Receives one log message of EAL or a driver. `level` is DPDK's level, from 1 (emergency) to 8
 * (debug). */
typedef void (*rialto_log_fn)(uint32_t level, const char *text, size_t length);

/** Indices into the array that rialto_port_stats() fills. */
enum rialto_stat {
	RIALTO_STAT_RX_PACKETS,
	RIALTO_STAT_TX_PACKETS,
	RIALTO_STAT_RX_BYTES,
	RIALTO_STAT_TX_BYTES,
	RIALTO_STAT_RX_MISSED,
	RIALTO_STAT_RX_ERRORS,
	RIALTO_STAT_TX_ERRORS,
	RIALTO_STAT_RX_NO_MBUF,
	RIALTO_STAT_COUNT
};

/** Tasks that a port does in hardware: bits that rialto_port_start() sets. */
enum rialto_offload {
	/** It verifies the checksums of received TCP and UDP segments, see
	 * rialto_mbuf_checksum(). */
	RIALTO_OFFLOAD_VERIFIES = 1,
	/** It fills in the checksums of sent frames for which rialto_mbuf_fill_checksum() was
	 * called. */
	RIALTO_OFFLOAD_FILLS = 2,
	/** It timestamps received frames, see rialto_mbuf_stamp(). rialto_port_clock() reads its
	 * clock. */
	RIALTO_OFFLOAD_STAMPS = 4
};

/** A port's verdict on the checksums of a received frame. */
enum rialto_checksum {
	RIALTO_CHECKSUM_UNKNOWN,
	RIALTO_CHECKSUM_RIGHT,
	RIALTO_CHECKSUM_WRONG
};

/** Sends all log messages to `log`. Must be called before rialto_eal_init(). */
int rialto_log_open(rialto_log_fn log);

/** The first CPU on which the calling thread may run, or an error. */
int rialto_first_cpu(void);

/** One of `count` CPUs to which the calling thread can be pinned, or an error. A CPU on which it
 * may run now is preferred. Its affinity is restored before the function returns. */
int rialto_cpu_among(const uint32_t *cpus, uint32_t count);

/** Starts EAL, once per process. The caller's CPU affinity is restored before the function returns.
 * EAL's own threads run on `cpu`, or if that is negative, where EAL places them. */
int rialto_eal_init(int argc, char **argv, int cpu);

/** Ends EAL. No other function of DPDK may be called afterwards. */
int rialto_eal_cleanup(void);

/** Registers the calling thread with EAL, which gives it pool caches. Does not change its
 * affinity. */
int rialto_thread_register(void);

/** The text of an errno value. */
const char *rialto_strerror(int error);

/** The version of DPDK, as text. */
const char *rialto_version(void);

/** The directory from which EAL loads its drivers, as a static string. */
const char *rialto_driver_directory(void);

/** The NUMA node of a port's device; negative if it has none. */
int rialto_port_node(uint16_t port);

/** Creates a pool of `count` buffers for frames of up to `frame_bytes`, in the memory of the NUMA
 * node `node`, or of any node if that is negative. */
struct rialto_pool *rialto_pool_create(const char *name, uint32_t count, uint16_t frame_bytes,
				       int node, int *error);

/** Frees a pool. All its buffers must have been freed, and no port may use it any more. */
void rialto_pool_free(struct rialto_pool *pool);

/** Number of free buffers in the pool. */
uint32_t rialto_pool_available(const struct rialto_pool *pool);

/** Takes an empty buffer from the pool; NULL if there is none. */
struct rialto_mbuf *rialto_mbuf_alloc(struct rialto_pool *pool);

/** Returns a buffer to its pool. */
void rialto_mbuf_free(struct rialto_mbuf *mbuf);

/** The start of the buffer's frame. */
const uint8_t *rialto_mbuf_data(const struct rialto_mbuf *mbuf);

/** The frame's length. */
uint16_t rialto_mbuf_length(const struct rialto_mbuf *mbuf);

/** Extends the frame by `length` bytes and returns their address; NULL if there is no room for
 * them. */
uint8_t *rialto_mbuf_append(struct rialto_mbuf *mbuf, uint16_t length);

/** The port's verdict on the checksums of a received frame: an enum rialto_checksum. */
uint32_t rialto_mbuf_checksum(const struct rialto_mbuf *mbuf);

/** Stores the time at which a received frame arrived, in ticks of the device's clock, in `stamp`.
 * Returns 0 if the frame has no timestamp, else 1. */
int rialto_mbuf_stamp(const struct rialto_mbuf *mbuf, uint64_t *stamp);

/** Makes the port fill in the checksum of a TCP segment, or of a UDP segment if `is_tcp` is 0. The
 * segment must follow an Ethernet header with at most one VLAN tag and an IPv4 header of 20 bytes,
 * and have the sum of the pseudo header in its checksum field. */
void rialto_mbuf_fill_checksum(struct rialto_mbuf *mbuf, int is_tcp);

/** The number of the first port, or -ENODEV. */
int rialto_port_first(void);

/** The number of the first port of the device with this name or PCI address, or -ENODEV. */
int rialto_port_named(const char *name);

/** Longest and shortest key, in bytes, that ports use for their hash. */
#define RIALTO_SPREAD_KEY_BYTES 52
#define RIALTO_SPREAD_KEY_BYTES_MIN 40

/** What a port's hash covers (receive side scaling, RSS). */
enum rialto_hash {
	/** The two addresses of an IPv4 packet. */
	RIALTO_HASH_ADDRESSES = 1,
	/** The two addresses and the two ports of a TCP or UDP packet. */
	RIALTO_HASH_FLOWS = 2
};

/** What a port can do. */
struct rialto_port_info {
	/** The name of its driver, a static string. */
	const char *driver;
	/** The bits of enum rialto_hash that it supports. */
	uint32_t hashes;
	/** The length of its hash key. */
	uint16_t key_bytes;
	/** The most pairs of receive and transmit queues. */
	uint16_t queues_max;
};

/** Stores what a port can do in `info`. */
int rialto_port_describe(uint16_t port, struct rialto_port_info *info);

/** Makes a bond that takes this port later poll its link, instead of waiting for its events. */
void rialto_port_poll_link(uint16_t port);

/** Makes a bonding port take the members that its arguments name. Before that it can do nothing. */
int rialto_port_gather(uint16_t port);

/** Settings of a port. */
struct rialto_port_setup {
	/** The number of receive queues, and of transmit queues. */
	uint16_t queues;
	/** Descriptors of each queue. The driver may change the numbers. */
	uint16_t rx_descriptors, tx_descriptors;
	/** The MTU, or 0 for that of Ethernet. */
	uint16_t mtu;
	/** One of enum rialto_hash that the port supports, or 0. */
	uint32_t hash;
	/** The key of the hash, of RIALTO_SPREAD_KEY_BYTES bytes. */
	const uint8_t *key;
	/** The VLANs whose frames must be received, and their number. */
	const uint16_t *vlans;
	uint32_t vlan_count;
};

/** Configures a port and starts it. The bits of enum rialto_offload that the port supports are
 * stored in `offloads`.
 *
 * With a hash, its value modulo `places` is an index into a table, and this index modulo the number
 * of queues is the packet's queue. If there is no such table, `places` is set to 0 and the driver
 * decides. If an error occurs after the port was configured, the port is closed. */
int rialto_port_start(uint16_t port, struct rialto_pool *pool,
		      const struct rialto_port_setup *setup, uint32_t *offloads, uint16_t *places);

/** Makes a started port send and obey pause frames, or neither. Returns -ENOTSUP if its driver has
 * no flow control. */
int rialto_port_flow_control(uint16_t port, int is_on);

/** Makes a started port count each of its queues separately, if it must be told to. */
void rialto_port_count_queues(uint16_t port, uint16_t queues);

/** Also receives frames to these `count` multicast addresses of six bytes each. If the driver has
 * no list of such addresses, frames to all multicast addresses are received. Returns 0, or an
 * error if the driver supports neither. */
int rialto_port_hear(uint16_t port, const uint8_t *macs, uint32_t count);

/** Reads the clock with which a port timestamps frames, in ticks. Returns an error if there is
 * none. */
int rialto_port_clock(uint16_t port, uint64_t *ticks);

/** Stops and closes a port, unless it is closed. */
int rialto_port_close(uint16_t port);

/* Whether a driver has reported that its device was reset, and moves no frames any more. */
int rialto_reset_wanted(void);

/** Stores the port's Ethernet address, six bytes, in `mac`. */
int rialto_port_mac(uint16_t port, uint8_t *mac);

/** The port's MTU, without the Ethernet header, or an error. If the port uses an interface of the
 * kernel, it is at most that interface's MTU. */
int rialto_port_mtu(uint16_t port);

/** Whether the link is up: 1, 0 or an error. Stores its speed in Mbit/s in `mbps`; 0 if that is not
 * known. With `asks_kernel`, the port's interface in the kernel must have a carrier too. */
int rialto_port_link(uint16_t port, int asks_kernel, uint32_t *mbps);

/** Stores the port's counters in `stats`, an array of RIALTO_STAT_COUNT elements. Other threads may
 * use the port's queues meanwhile; this also holds for the next two functions. */
int rialto_port_stats(uint16_t port, uint64_t *stats);

/** Space for a name that rialto_port_detail_names() stores, its final zero included. */
#define RIALTO_DETAIL_NAME_BYTES 64

/** Stores the names of the driver's detailed counters in `names`, which has room for `count` of
 * them. Returns their number; if that is more than `count`, nothing was stored. */
int rialto_port_detail_names(uint16_t port, char *names, uint32_t count);

/** Stores the values of `count` detailed counters in `values`. `places` has the position of each
 * among the names. Returns the number of stored values, or an error. */
int rialto_port_details(uint16_t port, const uint64_t *places, uint64_t *values, uint32_t count);

/** Receives up to `count` frames from a queue. The caller owns them. */
uint16_t rialto_rx_burst(uint16_t port, uint16_t queue, struct rialto_mbuf **mbufs, uint16_t count);

/** Passes up to `count` frames to a queue and returns how many it took, from the first on. The
 * driver owns those. */
uint16_t rialto_tx_burst(uint16_t port, uint16_t queue, struct rialto_mbuf **mbufs, uint16_t count);

#endif
