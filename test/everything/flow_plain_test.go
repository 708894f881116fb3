package everything

func init() { flows["plain"] = plain }

// plain has publishers and two consumers of any protocols on one queue.
func plain(f *flow) {
	queue := f.queue("queue", nil)
	f.enter(loading)
	stopFirst, stopSecond := f.consume(queue, f.accept), f.consume(queue, f.accept)
	f.publish(f.to(queue))
	stopFirst()
	stopSecond()
	f.publish(f.to(queue))
	f.keeps(f.waitIn(queue))
	f.enter(recovering)
	f.drain(queue)
	f.countsReceived(queue)
}
