#define _GNU_SOURCE
/* For rte_eth_read_clock(). */
#define ALLOW_EXPERIMENTAL_API
#include <errno.h>
#include <net/if.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <rte_dev.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_ethdev.h>
#include <rte_ip.h>
#include <rte_lcore.h>
#include <rte_log.h>
#include <rte_mbuf.h>
#include <rte_mbuf_dyn.h>
#include <rte_mempool.h>
#include <rte_version.h>
/* The library is optional, and a distribution without a driver that needs it may leave it out. */
#ifdef RTE_LIB_TIMER
#include <rte_timer.h>
#endif

#include "shim.h"

/* Number of free buffers that each thread keeps, to access the pool's shared ring less often. */
#define POOL_CACHE 256
/* The largest table of a hash that is filled: that of an Intel E810. */
#define PLACES_MAX 2048

static inline struct rte_mempool *pool_in(const struct rialto_pool *pool)
{
	return (struct rte_mempool *)(uintptr_t)pool;
}

static inline struct rte_mbuf *mbuf_in(const struct rialto_mbuf *mbuf)
{
	return (struct rte_mbuf *)(uintptr_t)mbuf;
}

static rialto_log_fn log_sink;

static ssize_t log_write(void *cookie, const char *text, size_t length)
{
	(void)cookie;
	log_sink((uint32_t)rte_log_cur_msg_loglevel(), text, length);
	return (ssize_t)length;
}

int rialto_log_open(rialto_log_fn log)
{
	/* rte_log flushes the stream after each message, so each write is one message. */
	const cookie_io_functions_t functions = {.write = log_write};
	FILE *stream;

	log_sink = log;
	stream = fopencookie(NULL, "w", functions);
	if (stream == NULL)
		return -errno;
	return rte_openlog_stream(stream);
}

int rialto_first_cpu(void)
{
	cpu_set_t allowed;
	int result = pthread_getaffinity_np(pthread_self(), sizeof(allowed), &allowed);

	if (result != 0)
		return -result;
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++)
		if (CPU_ISSET(cpu, &allowed))
			return cpu;
	return -ENOENT;
}

int rialto_cpu_among(const uint32_t *cpus, uint32_t count)
{
	cpu_set_t allowed;
	int result = pthread_getaffinity_np(pthread_self(), sizeof(allowed), &allowed);

	if (result != 0)
		return -result;
	for (uint32_t at = 0; at < count; at++)
		if (CPU_ISSET(cpus[at], &allowed))
			return (int)cpus[at];
	for (uint32_t at = 0; at < count; at++) {
		cpu_set_t only;

		CPU_ZERO(&only);
		CPU_SET(cpus[at], &only);
		if (pthread_setaffinity_np(pthread_self(), sizeof(only), &only) == 0) {
			pthread_setaffinity_np(pthread_self(), sizeof(allowed), &allowed);
			return (int)cpus[at];
		}
	}
	return -ENOENT;
}

int rialto_eal_init(int argc, char **argv, int cpu)
{
	/* EAL pins the calling thread to its main lcore, and threads created later would inherit
	 * that. */
	cpu_set_t before;
	int known = pthread_getaffinity_np(pthread_self(), sizeof(before), &before) == 0;
	int result;

	if (known && cpu >= 0) {
		cpu_set_t only;

		/* EAL's control threads run on those of the caller's CPUs that are no lcore, or if
		 * there are none, on that of the main lcore. Limiting them to one CPU keeps them
		 * away from the cores of polling threads. */
		CPU_ZERO(&only);
		CPU_SET(cpu, &only);
		pthread_setaffinity_np(pthread_self(), sizeof(only), &only);
	}
	rte_errno = 0;
	result = rte_eal_init(argc, argv);
	if (known)
		pthread_setaffinity_np(pthread_self(), sizeof(before), &before);
	if (result < 0)
		return rte_errno != 0 ? -rte_errno : -EINVAL;
	return 0;
}

int rialto_eal_cleanup(void)
{
	return rte_eal_cleanup();
}

int rialto_thread_register(void)
{
	if (rte_lcore_id() != LCORE_ID_ANY)
		return 0;
	return rte_thread_register() < 0 ? -rte_errno : 0;
}

const char *rialto_strerror(int error)
{
	return rte_strerror(error < 0 ? -error : error);
}

const char *rialto_version(void)
{
	return rte_version();
}

const char *rialto_driver_directory(void)
{
	return RTE_EAL_PMD_PATH;
}

int rialto_port_node(uint16_t port)
{
	return rte_eth_dev_socket_id(port);
}

struct rialto_pool *rialto_pool_create(const char *name, uint32_t count, uint16_t frame_bytes,
				       int node, int *error)
{
	struct rte_mempool *pool =
		rte_pktmbuf_pool_create(name, count, POOL_CACHE, 0,
					(uint16_t)(frame_bytes + RTE_PKTMBUF_HEADROOM),
					node < 0 ? SOCKET_ID_ANY : node);
	*error = pool == NULL ? -rte_errno : 0;
	return (struct rialto_pool *)pool;
}

void rialto_pool_free(struct rialto_pool *pool)
{
	rte_mempool_free(pool_in(pool));
}

uint32_t rialto_pool_available(const struct rialto_pool *pool)
{
	return rte_mempool_avail_count(pool_in(pool));
}

struct rialto_mbuf *rialto_mbuf_alloc(struct rialto_pool *pool)
{
	return (struct rialto_mbuf *)rte_pktmbuf_alloc(pool_in(pool));
}

void rialto_mbuf_free(struct rialto_mbuf *mbuf)
{
	rte_pktmbuf_free(mbuf_in(mbuf));
}

const uint8_t *rialto_mbuf_data(const struct rialto_mbuf *mbuf)
{
	return rte_pktmbuf_mtod(mbuf_in(mbuf), const uint8_t *);
}

uint16_t rialto_mbuf_length(const struct rialto_mbuf *mbuf)
{
	return rte_pktmbuf_data_len(mbuf_in(mbuf));
}

uint8_t *rialto_mbuf_append(struct rialto_mbuf *mbuf, uint16_t length)
{
	return (uint8_t *)rte_pktmbuf_append(mbuf_in(mbuf), length);
}

uint32_t rialto_mbuf_checksum(const struct rialto_mbuf *mbuf)
{
	uint64_t flags = mbuf_in(mbuf)->ol_flags;
	uint64_t ip = flags & RTE_MBUF_F_RX_IP_CKSUM_MASK;
	uint64_t segment = flags & RTE_MBUF_F_RX_L4_CKSUM_MASK;

	if (ip == RTE_MBUF_F_RX_IP_CKSUM_BAD || segment == RTE_MBUF_F_RX_L4_CKSUM_BAD)
		return RIALTO_CHECKSUM_WRONG;
	if (segment == RTE_MBUF_F_RX_L4_CKSUM_GOOD)
		return RIALTO_CHECKSUM_RIGHT;
	return RIALTO_CHECKSUM_UNKNOWN;
}

/* Position of the timestamp in a buffer, and the flag that says whether it is set; 0 if no driver
 * has registered them. */
static int stamp_offset;
static uint64_t stamp_flag;

static void find_stamps(void)
{
	int offset = rte_mbuf_dynfield_lookup(RTE_MBUF_DYNFIELD_TIMESTAMP_NAME, NULL);
	int bit = rte_mbuf_dynflag_lookup(RTE_MBUF_DYNFLAG_RX_TIMESTAMP_NAME, NULL);

	stamp_offset = offset;
	stamp_flag = offset < 0 || bit < 0 ? 0 : RTE_BIT64(bit);
}

int rialto_mbuf_stamp(const struct rialto_mbuf *mbuf, uint64_t *stamp)
{
	if ((mbuf_in(mbuf)->ol_flags & stamp_flag) == 0)
		return 0;
	*stamp = *RTE_MBUF_DYNFIELD(mbuf_in(mbuf), stamp_offset, rte_mbuf_timestamp_t *);
	return 1;
}

void rialto_mbuf_fill_checksum(struct rialto_mbuf *mbuf, int is_tcp)
{
	struct rte_mbuf *inner = mbuf_in(mbuf);
	const struct rte_ether_hdr *header = rte_pktmbuf_mtod(inner, const struct rte_ether_hdr *);
	int is_tagged = header->ether_type == RTE_BE16(RTE_ETHER_TYPE_VLAN);

	inner->l2_len = RTE_ETHER_HDR_LEN + (is_tagged ? sizeof(struct rte_vlan_hdr) : 0);
	inner->l3_len = sizeof(struct rte_ipv4_hdr);
	inner->ol_flags |= RTE_MBUF_F_TX_IPV4 |
			   (is_tcp ? RTE_MBUF_F_TX_TCP_CKSUM : RTE_MBUF_F_TX_UDP_CKSUM);
}

int rialto_port_first(void)
{
	uint16_t port = (uint16_t)rte_eth_find_next(0);

	return port < RTE_MAX_ETHPORTS ? port : -ENODEV;
}

int rialto_port_named(const char *name)
{
	struct rte_eth_dev_info info;
	uint16_t port;

	/* By the name of the device, because some drivers give their ports other names. */
	RTE_ETH_FOREACH_DEV(port)
		if (rte_eth_dev_info_get(port, &info) == 0 && info.device != NULL &&
		    strcmp(rte_dev_name(info.device), name) == 0)
			return port;
	return -ENODEV;
}

#define BY_ADDRESS (RTE_ETH_RSS_IPV4 | RTE_ETH_RSS_FRAG_IPV4 | RTE_ETH_RSS_NONFRAG_IPV4_OTHER)
#define BY_FLOW (RTE_ETH_RSS_NONFRAG_IPV4_TCP | RTE_ETH_RSS_NONFRAG_IPV4_UDP)

int rialto_port_describe(uint16_t port, struct rialto_port_info *described)
{
	struct rte_eth_dev_info info;
	int result = rte_eth_dev_info_get(port, &info);

	if (result < 0)
		return result;
	described->driver = info.driver_name == NULL ? "" : info.driver_name;
	described->hashes = 0;
	if ((info.flow_type_rss_offloads & RTE_ETH_RSS_IPV4) != 0)
		described->hashes |= RIALTO_HASH_ADDRESSES;
	if ((info.flow_type_rss_offloads & BY_FLOW) == BY_FLOW)
		described->hashes |= RIALTO_HASH_FLOWS;
	described->key_bytes = info.hash_key_size;
	described->queues_max = RTE_MIN(info.max_rx_queues, info.max_tx_queues);
	return 0;
}

void rialto_port_poll_link(uint16_t port)
{
	struct rte_eth_dev_info info;

	/* `dev_flags` points to the port's own flags, which are not constant. */
	if (rte_eth_dev_info_get(port, &info) == 0)
		*(uint32_t *)(uintptr_t)info.dev_flags &= ~RTE_ETH_DEV_INTR_LSC;
}

int rialto_port_gather(uint16_t port)
{
	/* The driver reads its arguments when it is first configured. */
	struct rte_eth_conf conf;

	memset(&conf, 0, sizeof(conf));
	return rte_eth_dev_configure(port, 1, 1, &conf);
}

/* Fills the table that maps hashes to queues. Returns the table's size, or 0 if it cannot be
 * set. */
static uint16_t fill_table(uint16_t port, uint16_t places, uint16_t queues)
{
	struct rte_eth_rss_reta_entry64 table[PLACES_MAX / RTE_ETH_RETA_GROUP_SIZE];

	if (places == 0 || places > PLACES_MAX)
		return 0;
	memset(table, 0, sizeof(table));
	for (uint16_t place = 0; place < places; place++) {
		struct rte_eth_rss_reta_entry64 *group = &table[place / RTE_ETH_RETA_GROUP_SIZE];

		group->mask |= UINT64_C(1) << place % RTE_ETH_RETA_GROUP_SIZE;
		group->reta[place % RTE_ETH_RETA_GROUP_SIZE] = place % queues;
	}
	return rte_eth_dev_rss_reta_update(port, table, places) < 0 ? 0 : places;
}

static int reset_wanted;

/* Runs on EAL's interrupt thread, where no port may be reset. */
static int note_reset(uint16_t port, enum rte_eth_event_type event, void *argument, void *result)
{
	(void)port;
	(void)event;
	(void)argument;
	(void)result;
	__atomic_store_n(&reset_wanted, 1, __ATOMIC_RELAXED);
	return 0;
}

int rialto_reset_wanted(void)
{
	return __atomic_load_n(&reset_wanted, __ATOMIC_RELAXED);
}

int rialto_port_start(uint16_t port, struct rialto_pool *pool,
		      const struct rialto_port_setup *setup, uint32_t *offloads, uint16_t *places)
{
	const uint64_t verifies = RTE_ETH_RX_OFFLOAD_CHECKSUM;
	const uint64_t fills = RTE_ETH_TX_OFFLOAD_TCP_CKSUM | RTE_ETH_TX_OFFLOAD_UDP_CKSUM;
	const uint16_t queues = setup->queues;
	/* The queues lie beside the buffers: the port's own NUMA node may have no huge pages. */
	const int socket = pool_in(pool)->socket_id;
	uint16_t rx_descriptors = setup->rx_descriptors;
	uint16_t tx_descriptors = setup->tx_descriptors;
	struct rte_eth_dev_info info;
	struct rte_eth_conf conf;
	uint64_t ticks;
	int filters;
	int result;

	*offloads = 0;
	*places = 0;
	memset(&conf, 0, sizeof(conf));
	result = rte_eth_dev_info_get(port, &info);
	if (result < 0)
		return result;
	if ((info.rx_offload_capa & verifies) == verifies) {
		conf.rxmode.offloads |= verifies;
		*offloads |= RIALTO_OFFLOAD_VERIFIES;
	}
	if ((info.tx_offload_capa & fills) == fills) {
		conf.txmode.offloads |= fills;
		*offloads |= RIALTO_OFFLOAD_FILLS;
	}
	/* Only if the clock can be read, because drivers may handle timestamped frames more
	 * slowly. */
	if ((info.rx_offload_capa & RTE_ETH_RX_OFFLOAD_TIMESTAMP) != 0 &&
	    rialto_port_clock(port, &ticks) != -ENOTSUP)
		conf.rxmode.offloads |= RTE_ETH_RX_OFFLOAD_TIMESTAMP;
	/* Without a filter that names them, virtio and virtual functions drop tagged frames. */
	filters = setup->vlan_count > 0 &&
		  (info.rx_offload_capa & RTE_ETH_RX_OFFLOAD_VLAN_FILTER) != 0;
	if (filters)
		conf.rxmode.offloads |= RTE_ETH_RX_OFFLOAD_VLAN_FILTER;
	conf.rxmode.mtu = setup->mtu;
	if (setup->hash != 0) {
		uint64_t kinds = BY_ADDRESS | (setup->hash == RIALTO_HASH_FLOWS ? BY_FLOW : 0);

		conf.rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
		conf.rx_adv_conf.rss_conf.rss_key = (uint8_t *)(uintptr_t)setup->key;
		conf.rx_adv_conf.rss_conf.rss_key_len = info.hash_key_size;
		conf.rx_adv_conf.rss_conf.rss_hf = info.flow_type_rss_offloads & kinds;
	}
	/* For all ports, because a bond does not pass on the events of its members. */
	result = rte_eth_dev_callback_register(RTE_ETH_ALL, RTE_ETH_EVENT_INTR_RESET, note_reset, NULL);
	if (result < 0)
		return result;
	result = rte_eth_dev_configure(port, queues, queues, &conf);
	if (result < 0)
		return result;
	result = rte_eth_dev_adjust_nb_rx_tx_desc(port, &rx_descriptors, &tx_descriptors);
	if (result < 0)
		goto close;
	for (uint16_t queue = 0; queue < queues; queue++) {
		result = rte_eth_rx_queue_setup(port, queue, rx_descriptors, (unsigned int)socket,
						NULL, pool_in(pool));
		if (result < 0)
			goto close;
		result = rte_eth_tx_queue_setup(port, queue, tx_descriptors, (unsigned int)socket,
						NULL);
		if (result < 0)
			goto close;
	}
	result = rte_eth_dev_start(port);
	if (result < 0)
		goto close;
	for (uint32_t at = 0; filters && at < setup->vlan_count; at++) {
		result = rte_eth_dev_vlan_filter(port, setup->vlans[at], 1);
		/* Some drivers always receive VLAN 0, and refuse to be told. */
		if (result < 0 && setup->vlans[at] != 0) {
			rte_eth_dev_stop(port);
			goto close;
		}
	}
	if (setup->hash != 0)
		*places = fill_table(port, info.reta_size, queues);
	/* Drivers that timestamp frames have registered the field by now. */
	find_stamps();
	/* Timestamps are only useful if they can be compared with the clock's current time. */
	if (stamp_flag != 0 && rialto_port_clock(port, &ticks) == 0)
		*offloads |= RIALTO_OFFLOAD_STAMPS;
	return 0;

close:
	/* The caller will free the pool, so the queues must release their buffers first. */
	rte_eth_dev_close(port);
	return result;
}

int rialto_port_flow_control(uint16_t port, int is_on)
{
	const enum rte_eth_fc_mode mode = is_on ? RTE_ETH_FC_FULL : RTE_ETH_FC_NONE;
	struct rte_eth_fc_conf conf;
	/* The other fields stay: igb refuses a change of `autoneg`, ixgbe checks the thresholds. */
	int result = rte_eth_dev_flow_ctrl_get(port, &conf);

	if (result < 0)
		return result;
	/* Also if the mode seems right: before the link is up, drivers report none. */
	conf.mode = mode;
	return rte_eth_dev_flow_ctrl_set(port, &conf);
}

void rialto_port_count_queues(uint16_t port, uint16_t queues)
{
#if RTE_VERSION < RTE_VERSION_NUM(26, 11, 0, 0)
	/* Without this mapping, ixgbe counts the frames of all queues as those of the first. */
	for (uint16_t queue = 1; queue < queues; queue++) {
		rte_eth_dev_set_rx_queue_stats_mapping(port, queue, (uint8_t)queue);
		rte_eth_dev_set_tx_queue_stats_mapping(port, queue, (uint8_t)queue);
	}
#else
	/* DPDK 26.11 has removed the mapping. */
	(void)port;
	(void)queues;
#endif
}

int rialto_port_clock(uint16_t port, uint64_t *ticks)
{
	return rte_eth_read_clock(port, ticks);
}

int rialto_port_hear(uint16_t port, const uint8_t *macs, uint32_t count)
{
	/* struct rte_ether_addr has no other content than the six bytes. */
	struct rte_ether_addr *list = (struct rte_ether_addr *)(uintptr_t)macs;
	int result = rte_eth_dev_set_mc_addr_list(port, list, count);

	return result < 0 ? rte_eth_allmulticast_enable(port) : result;
}

int rialto_port_close(uint16_t port)
{
	int stopped;
	int closed;

	if (!rte_eth_dev_is_valid_port(port))
		return 0;
	stopped = rte_eth_dev_stop(port);
	closed = rte_eth_dev_close(port);
	return stopped < 0 ? stopped : closed;
}

int rialto_port_mac(uint16_t port, uint8_t *mac)
{
	struct rte_ether_addr address;
	int result = rte_eth_macaddr_get(port, &address);

	if (result < 0)
		return result;
	memcpy(mac, address.addr_bytes, sizeof(address.addr_bytes));
	return 0;
}

/* Asks the kernel about an interface. Returns 0 or -errno. */
static int ask_interface(unsigned int index, unsigned long question, struct ifreq *request)
{
	int fd;
	int result;

	memset(request, 0, sizeof(*request));
	if (if_indextoname(index, request->ifr_name) == NULL)
		return -errno;
	fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	result = ioctl(fd, question, request) < 0 ? -errno : 0;
	close(fd);
	return result;
}

int rialto_port_mtu(uint16_t port)
{
	struct rte_eth_dev_info info;
	struct ifreq request;
	uint16_t mtu;
	int result = rte_eth_dev_get_mtu(port, &mtu);

	if (result >= 0)
		result = rte_eth_dev_info_get(port, &info);
	if (result < 0)
		return result;
	/* Drivers that use a kernel interface report Ethernet's MTU, and lose frames that are too
	 * long for the interface. */
	if (info.if_index == 0 || ask_interface(info.if_index, SIOCGIFMTU, &request) < 0)
		return mtu;
	return request.ifr_mtu < mtu ? request.ifr_mtu : mtu;
}

int rialto_port_link(uint16_t port, int asks_kernel, uint32_t *mbps)
{
	struct rte_eth_dev_info info;
	struct rte_eth_link link;
	struct ifreq request;
	int result = rte_eth_link_get_nowait(port, &link);

#ifdef RTE_LIB_TIMER
	/* ENA's watchdog, which asks for a reset, is a timer of the lcore that started the port.
	 * Without such a driver the timer library is not set up, and the call does nothing. */
	if (rte_lcore_id() != LCORE_ID_ANY)
		rte_timer_manage();
#endif
	*mbps = 0;
	if (result < 0)
		return result;
	if (link.link_status != RTE_ETH_LINK_UP)
		return 0;
	if (asks_kernel && rte_eth_dev_info_get(port, &info) == 0 && info.if_index != 0) {
		result = ask_interface(info.if_index, SIOCGIFFLAGS, &request);
		/* ENXIO: the interface was deleted. */
		if (result == -ENXIO || (result == 0 && (request.ifr_flags & IFF_RUNNING) == 0))
			return 0;
	}
	if (link.link_speed != RTE_ETH_SPEED_NUM_UNKNOWN)
		*mbps = link.link_speed;
	return 1;
}

int rialto_port_stats(uint16_t port, uint64_t *stats)
{
	struct rte_eth_stats from;
	int result = rte_eth_stats_get(port, &from);

	if (result < 0)
		return result;
	stats[RIALTO_STAT_RX_PACKETS] = from.ipackets;
	stats[RIALTO_STAT_TX_PACKETS] = from.opackets;
	stats[RIALTO_STAT_RX_BYTES] = from.ibytes;
	stats[RIALTO_STAT_TX_BYTES] = from.obytes;
	stats[RIALTO_STAT_RX_MISSED] = from.imissed;
	stats[RIALTO_STAT_RX_ERRORS] = from.ierrors;
	stats[RIALTO_STAT_TX_ERRORS] = from.oerrors;
	stats[RIALTO_STAT_RX_NO_MBUF] = from.rx_nombuf;
	return 0;
}

_Static_assert(sizeof(struct rte_eth_xstat_name) == RIALTO_DETAIL_NAME_BYTES,
	       "DPDK's names have another length");

int rialto_port_detail_names(uint16_t port, char *names, uint32_t count)
{
	return rte_eth_xstats_get_names(port, (struct rte_eth_xstat_name *)names, count);
}

int rialto_port_details(uint16_t port, const uint64_t *places, uint64_t *values, uint32_t count)
{
	return rte_eth_xstats_get_by_id(port, places, values, count);
}

uint16_t rialto_rx_burst(uint16_t port, uint16_t queue, struct rialto_mbuf **mbufs, uint16_t count)
{
	count = rte_eth_rx_burst(port, queue, (struct rte_mbuf **)mbufs, count);
	/* The headers and one order. A card writes them past this core's caches. */
	for (uint16_t at = 0; at < count; at++) {
		rte_prefetch0(rialto_mbuf_data(mbufs[at]));
		rte_prefetch0(rialto_mbuf_data(mbufs[at]) + RTE_CACHE_LINE_SIZE);
	}
	return count;
}

uint16_t rialto_tx_burst(uint16_t port, uint16_t queue, struct rialto_mbuf **mbufs, uint16_t count)
{
	/* ENA learns only here that a packet has the DF bit. A second call for the same frame changes
	 * nothing. A frame that the driver objects to is passed on too, or it would block all later
	 * ones. */
	rte_eth_tx_prepare(port, queue, (struct rte_mbuf **)mbufs, count);
	return rte_eth_tx_burst(port, queue, (struct rte_mbuf **)mbufs, count);
}
