package everything

func init() { flows["shared"] = shared }

// shared publishes to a shared subscription of MQTT while one member is away, and then both. Only the other member returns.
func shared(f *flow) {
	absent, present, topic := f.own("absent"), f.own("present"), f.own("topic")
	for _, id := range []string{absent, present} {
		f.subscribeSession(id, "$share/group/"+topic, 1, f.login)
	}
	f.enter(loading)
	leave := f.resume(present, f.login)
	f.publish(message{key: topic})
	leave()
	f.publish(message{key: topic})
	f.enter(recovering)
	defer f.resume(present, f.login)()
	f.awaitAll()
}
